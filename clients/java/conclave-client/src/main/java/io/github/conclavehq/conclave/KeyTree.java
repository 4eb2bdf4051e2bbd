package io.github.conclavehq.conclave;

import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/** An immutable search tree (a treap), whose changed copies share all but one path with it. An empty tree is null. */
final class KeyTree {
    final String key;
    final KeyValue entry;
    final @Nullable KeyTree left;
    final @Nullable KeyTree right;
    final int size;
    private final int rank;

    private KeyTree(String key, KeyValue entry, int rank, @Nullable KeyTree left, @Nullable KeyTree right) {
        this.key = key;
        this.entry = entry;
        this.rank = rank;
        this.left = left;
        this.right = right;
        size = 1 + (left == null ? 0 : left.size) + (right == null ? 0 : right.size);
    }

    private KeyTree with(@Nullable KeyTree newLeft, @Nullable KeyTree newRight) {
        return new KeyTree(key, entry, rank, newLeft, newRight);
    }

    static KeyTree put(@Nullable KeyTree tree, KeyValue entry) {
        if (tree == null) {
            return new KeyTree(entry.key(), entry, ThreadLocalRandom.current().nextInt(), null, null);
        }
        int order = entry.key().compareTo(tree.key);
        if (order == 0) {
            return new KeyTree(tree.key, entry, tree.rank, tree.left, tree.right);
        }
        KeyTree child = put(order < 0 ? tree.left : tree.right, entry);
        if (child.rank <= tree.rank) {
            return order < 0 ? tree.with(child, tree.right) : tree.with(tree.left, child);
        }
        return order < 0
                ? child.with(child.left, tree.with(child.right, tree.right))
                : child.with(tree.with(tree.left, child.left), child.right);
    }

    static @Nullable KeyTree remove(@Nullable KeyTree tree, String key) {
        if (tree == null) {
            return null;
        }
        int order = key.compareTo(tree.key);
        if (order == 0) {
            return merge(tree.left, tree.right);
        }
        return order < 0
                ? tree.with(remove(tree.left, key), tree.right)
                : tree.with(tree.left, remove(tree.right, key));
    }

    private static @Nullable KeyTree merge(@Nullable KeyTree low, @Nullable KeyTree high) {
        if (low == null || high == null) {
            return low == null ? high : low;
        }
        return low.rank > high.rank
                ? low.with(low.left, merge(low.right, high))
                : high.with(merge(low, high.left), high.right);
    }
}

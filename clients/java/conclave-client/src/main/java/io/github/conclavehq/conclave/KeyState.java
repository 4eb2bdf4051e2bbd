package io.github.conclavehq.conclave;

import java.util.AbstractMap;
import java.util.AbstractSet;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The keys with a prefix at one revision, by their full names and in order. It is immutable. */
public final class KeyState extends AbstractMap<String, KeyValue> {
    final @Nullable KeyTree tree;
    private final long revision;

    KeyState(@Nullable KeyTree tree, long revision) {
        this.tree = tree;
        this.revision = revision;
    }

    /** Returns the revision. */
    public long revision() {
        return revision;
    }

    @Override
    public @Nullable KeyValue get(@Nullable Object key) {
        for (KeyTree node = tree; node != null && key instanceof String text; ) {
            int order = text.compareTo(node.key);
            if (order == 0) {
                return node.entry;
            }
            node = order < 0 ? node.left : node.right;
        }
        return null;
    }

    @Override
    public boolean containsKey(@Nullable Object key) {
        return get(key) != null;
    }

    @Override
    public Set<Map.Entry<String, KeyValue>> entrySet() {
        return new AbstractSet<>() {
            @Override
            public int size() {
                return tree == null ? 0 : tree.size;
            }

            @Override
            public Iterator<Map.Entry<String, KeyValue>> iterator() {
                return new InOrder(tree);
            }
        };
    }

    private static final class InOrder implements Iterator<Map.Entry<String, KeyValue>> {
        private final Deque<KeyTree> path = new ArrayDeque<>();

        InOrder(@Nullable KeyTree tree) {
            descend(tree);
        }

        private void descend(@Nullable KeyTree from) {
            for (KeyTree node = from; node != null; node = node.left) {
                path.push(node);
            }
        }

        @Override
        public boolean hasNext() {
            return !path.isEmpty();
        }

        @Override
        public Map.Entry<String, KeyValue> next() {
            KeyTree node = path.pop();
            descend(node.right);
            return Map.entry(node.key, node.entry);
        }
    }
}

package io.github.conclavehq.conclave.internal.registry;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/** A set from which an item is drawn by weight. All operations take constant time. */
final class WeightedSet<T extends WeightedSet.Item> {
    /** Has at index k the items whose weight is at most 2^k, and more than half of that. */
    private final List<List<T>> classes = new ArrayList<>();
    /** The sum of those upper limits. */
    private long span;

    /** An item, which is in at most one set. */
    static class Item {
        final int weight;
        int index;

        Item(int weight) {
            this.weight = weight;
        }
    }

    private static int classOf(Item item) {
        return Integer.SIZE - Integer.numberOfLeadingZeros(item.weight - 1);
    }

    void add(T item) {
        int k = classOf(item);
        while (classes.size() <= k) {
            classes.add(new ArrayList<>());
        }
        item.index = classes.get(k).size();
        classes.get(k).add(item);
        span += 1L << k;
    }

    void remove(T item) {
        List<T> items = classes.get(classOf(item));
        T last = items.remove(items.size() - 1);
        if (last != item) {
            last.index = item.index;
            items.set(item.index, last);
        }
        span -= 1L << classOf(item);
    }

    @Nullable
    T draw() {
        while (span > 0) { // each round succeeds with a probability above one half
            long point = ThreadLocalRandom.current().nextLong(span);
            int k = 0;
            for (; point >= (long) classes.get(k).size() << k; k++) {
                point -= (long) classes.get(k).size() << k;
            }
            T item = classes.get(k).get((int) (point >> k));
            if (point % (1L << k) < item.weight) {
                return item;
            }
        }
        return null;
    }
}

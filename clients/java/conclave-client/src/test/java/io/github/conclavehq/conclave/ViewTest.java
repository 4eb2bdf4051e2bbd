package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

final class ViewTest extends ClientTestBase {
    private static String text(KeyState state) {
        return state.values().stream()
                .map(entry -> entry.key() + "=" + entry.text())
                .collect(Collectors.joining(","));
    }

    @Test
    void treeAgreesWithAMapAndKeepsOldStates() {
        Random random = new Random(1);
        Map<String, KeyValue> expected = new TreeMap<>();
        KeyTree tree = null;
        for (int i = 0; i < 3000; i++) {
            KeyState before = new KeyState(tree, i);
            Map<String, KeyValue> old = Map.copyOf(expected);
            KeyValue entry = new KeyValue(new Wire.KeyValue().key("k" + random.nextInt(100)));
            boolean deletes = random.nextInt(3) == 0;
            tree = deletes ? KeyTree.remove(tree, entry.key()) : KeyTree.put(tree, entry);
            expected.compute(entry.key(), (key, earlier) -> deletes ? null : entry);
            assertEquals(List.copyOf(expected.entrySet()), List.copyOf(new KeyState(tree, i).entrySet()));
            assertEquals(old, before);
        }
    }

    @Test
    void yieldsEachTransactionWhole() {
        rival.put("c/a", "1");
        View<KeyState> view = client.view("c/");
        Iterator<KeyState> states = view.iterator();
        assertEquals("c/a=1", text(states.next()));
        long revision = rival.txn()
                .then(Op.put("c/a", "2"), Op.put("c/b", "2"))
                .commit()
                .revision();
        rival.put("other", "x");
        KeyState both = states.next();
        rival.delete("c/a");
        assertEquals("c/b=2", text(states.next()));
        assertEquals("c/a=2,c/b=2", text(both));
        assertEquals(revision, both.revision());
        assertTrue(view.isCurrent());
        view.close();
        assertFalse(states.hasNext() || view.isCurrent());
    }

    @Test
    void keepsTheLastAcceptedValue() {
        View.Parser<Integer> parser =
                state -> Integer.valueOf(state.get("c/rate").text());
        rival.put("c/rate", "many");
        assertThrows(NumberFormatException.class, () -> client.view("c/", parser));
        rival.put("c/rate", "1");
        View<Integer> view = client.view("c/", parser);
        Iterator<Integer> values = view.iterator();
        assertEquals(1, values.next());
        rival.put("c/rate", "many");
        TestNode.until("the rejection", () -> view.error().isPresent());
        assertEquals(1, view.value());
        assertFalse(view.isCurrent());
        rival.put("c/rate", "2");
        assertEquals(2, values.next());
        assertTrue(view.error().isEmpty());
    }

    @Test
    void busyParserGetsOnlyTheNewestState() {
        AtomicInteger parsed = new AtomicInteger();
        CountDownLatch free = new CountDownLatch(1);
        View<Integer> view = client.view("c/", state -> {
            if (parsed.incrementAndGet() > 1) {
                free.await();
            }
            return state.size();
        });
        for (int i = 0; i < 50; i++) {
            rival.put("c/" + i, "");
        }
        free.countDown();
        TestNode.until("the last change", () -> view.value() == 50);
        assertTrue(parsed.get() <= 25 && view.isCurrent(), "states: " + parsed);
    }

    @Test
    void slowIteratorSkipsAhead() {
        View<KeyState> view = client.view("c/");
        Iterator<KeyState> states = view.iterator();
        long last = 0;
        for (int i = 0; i < 5; i++) {
            last = rival.put("c/a", "" + i);
        }
        long newest = last;
        TestNode.until("the last change", () -> view.state().revision() == newest);
        assertEquals(newest, states.next().revision());
    }
}

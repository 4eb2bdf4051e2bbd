package io.github.conclavehq.conclave;

/** A number that all clients share. Every name is a counter that is 0. */
public final class Counter {
    private final Caller caller;
    private final String name;

    Counter(Caller caller, String name) {
        this.caller = caller;
        this.name = Args.name("the name of a counter", name);
    }

    /** Returns the value. */
    public long get() {
        Wire.Counter counter =
                caller.call(new Wire.GetCounterRequest().name(name).waiters(1)).counter;
        return counter == null ? 0 : counter.value;
    }

    /** Adds a number, which may be negative, and returns the new value. */
    public long add(long delta) {
        return caller.call(new Wire.AddCounterRequest().name(name).delta(delta)).after;
    }

    /** Like {@link #add(long)}, but fails with {@link Reason#OUT_OF_BOUNDS} if the value would pass a bound. */
    public long add(long delta, long min, long max) {
        return caller.call(new Wire.AddCounterRequest()
                        .name(name)
                        .delta(delta)
                        .min(min)
                        .max(max))
                .after;
    }

    /** Sets the value, and returns the previous one. */
    public long set(long value) {
        return caller.call(new Wire.SetCounterRequest().name(name).value(value)).before;
    }

    /** Sets the value if it is the expected one, and reports whether it was. */
    public boolean compareAndSet(long expected, long value) {
        try {
            caller.call(new Wire.SetCounterRequest().name(name).value(value).ifValue(expected));
            return true;
        } catch (ConclaveException e) {
            if (e.is(Reason.VALUE_CHANGED)) {
                return false;
            }
            throw e;
        }
    }

    /** Takes consecutive numbers that nobody gets again, and returns the first. */
    public long takeIds(int count) {
        return caller.call(new Wire.TakeIdsRequest().name(name).count(Args.count("the count", count, 1_000_000_000)))
                .first;
    }
}

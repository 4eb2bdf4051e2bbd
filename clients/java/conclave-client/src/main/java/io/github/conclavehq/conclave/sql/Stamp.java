package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Partition;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.Term;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A hold, term or partition, with the row of conclave_fence that it expects. */
record Stamp(Tenure holder, String name, long id, Row row, long idleMs) {
    private static final Predicate<String> SANDBOX =
            Pattern.compile("test-[0-9a-f-]{32,36}@\\d+").asMatchPredicate();
    private static final Row MISSING = new Row("", 0);

    record Row(String origin, long token) {}

    /** A partition also has the row of its group, by which a group with another number of partitions fences it. */
    static Stream<Stamp> allOf(Tenure holder, Duration idle) {
        if (holder instanceof Partition partition) {
            return Stream.of(
                    of(holder, "group", holder.name(), partition.generation(), idle),
                    of(holder, "partition", holder.name() + "/" + partition.number(), holder.token(), idle));
        }
        String kind = holder instanceof Term ? "election" : "mutex";
        return holder.names().stream().map(name -> of(holder, kind, name, holder.token(), idle));
    }

    private static Stamp of(Tenure holder, String kind, String name, long token, Duration idle) {
        String key = kind + "\0" + name;
        try {
            byte[] sum = MessageDigest.getInstance("SHA-256").digest(key.getBytes(StandardCharsets.UTF_8));
            Row row = new Row(holder.namespace(), token);
            return new Stamp(holder, name, ByteBuffer.wrap(sum).getLong(), row, idle.toMillis());
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JVM has SHA-256", e);
        }
    }

    static void requireHeld(Tenure holder) throws StaleFenceException {
        if (!holder.isHeld()) {
            try {
                holder.check();
            } catch (ConclaveException e) {
                throw new StaleFenceException(
                        "the token of " + holder + " is stale: " + e.getMessage() + remedy(holder, e), e);
            }
        }
    }

    private static String remedy(Tenure holder, ConclaveException end) {
        if (end.reason() == Reason.RELEASED) {
            return "; commit before the release: take the lock around the transaction, and outside a @Transactional method";
        }
        return holder.isAttached() ? "; close it" + Fence.detachHint(List.of(holder)) : "";
    }

    /** Formats a statement with the ID, the token, the name and the origin, and the idle timeout. Texts are in hex. */
    String sql(String template) {
        return template.formatted(id, row.token, hex(name.replace('\0', '\uFFFD')), hex(row.origin), idleMs);
    }

    private static String hex(String text) {
        return HexFormat.of().formatHex(text.getBytes(StandardCharsets.UTF_8));
    }

    Row foundIn(Map<Long, Row> rows) {
        return rows.getOrDefault(id, MISSING);
    }

    /** Reports whether recording the token would change a row. */
    boolean follows(Row found) {
        return found.equals(MISSING) || (found.origin.equals(row.origin) && found.token < row.token);
    }

    /** Reports whether the holder belongs to a test, and an earlier test has left the row. */
    boolean inherits(Row found) {
        return !found.origin.equals(row.origin) && SANDBOX.test(row.origin) && SANDBOX.test(found.origin);
    }

    /**
     * Throws unless the holder is current, and may replace a row that is not its own. Only the cluster can tell a
     * successor's token from that of another cluster.
     */
    void requireReplaces(Row found) throws SQLException {
        try {
            holder.verify();
        } catch (ConclaveException e) {
            if (found.origin.equals(row.origin) && found.token > row.token) {
                holder.invalidate("the database has the later token " + found.token);
            }
            requireHeld(holder);
            throw new SQLException("the database lacks the token of " + holder + ", and verifying it failed", e);
        }
        if (!follows(found) && !inherits(found)) {
            throw new FenceOriginException(holder + " is held with token " + row.token + " of \"" + row.origin
                    + "\", but the database has token " + found.token + " of \"" + found.origin
                    + "\"; once all holders from there have stopped, run: DELETE FROM conclave_fence WHERE id = " + id);
        }
    }
}

package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Tenure;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * Makes a database reject the transactions of a former lock holder or leader. Every committed transaction of an earlier
 * holder precedes the first read of a later one. The database needs the table {@code conclave_fence}.
 *
 * <p>A wrapped connection fences the transactions that a thread begins in a {@link Block} of a hold, term or partition, under an
 * exclusive {@code Lock}, or under an {@link Tenure#isAttached explicit hold or term}, including autocommit statements.
 * Elsewhere it sends nothing of its own. The driver's objects have no fence: those of {@code unwrap}, and those that a
 * result set or the metadata returns. Options return a changed copy.
 */
public final class Fence {
    /** The SQLSTATE of the fence's errors. Pools keep such a connection, and frameworks do not retry. */
    static final String INVALID_STATE = "25000";

    private static final int MAX_HOLDERS = 64;
    private static final Duration MAX_IDLE = Duration.ofDays(24);

    private final Predicate<? super Tenure> selected;
    private final @Nullable Duration idle;
    final boolean closesIdle;

    private Fence(Predicate<? super Tenure> selected, @Nullable Duration idle, boolean closesIdle) {
        this.selected = selected;
        this.idle = idle;
        this.closesIdle = closesIdle;
    }

    /** Returns a data source that fences all holds and terms. The target must connect to the primary. */
    public static DataSource wrap(DataSource target) {
        return create().dataSource(target);
    }

    /** Returns a fence for all holds and terms, whose options can be set. It rejects shared holds. */
    public static Fence create() {
        return new Fence(tenure -> true, null, true);
    }

    /** Ignores the holds and terms that fail a test, which runs on the thread of each statement in their blocks. */
    public Fence only(Predicate<? super Tenure> test) {
        return new Fence(Objects.requireNonNull(test), idle, closesIdle);
    }

    /**
     * Sets how long a transaction may be idle, and how long a successor waits before it closes the connections of its
     * predecessor. MariaDB and MySQL round it up to seconds. Default: the TTL of the holder's session.
     */
    public Fence idleTimeout(Duration timeout) {
        if (timeout.compareTo(Duration.ofMillis(1)) < 0 || timeout.compareTo(MAX_IDLE) > 0) {
            throw new IllegalArgumentException("the idle timeout must be from 1 ms to 24 days, not " + timeout);
        }
        return new Fence(selected, timeout, closesIdle);
    }

    /** Lets a transaction be idle for longer than the idle timeout, until a successor closes its connection. */
    public Fence keepIdleTransactions() {
        return new Fence(selected, idle, false);
    }

    /** Returns a data source whose connections are wrapped by {@link #connection}. */
    public DataSource dataSource(DataSource target) {
        return Proxies.of(DataSource.class, target, (method, args, call) -> switch (method.getName()) {
            case "getConnection" -> connection((Connection) call.call());
            case "createConnectionBuilder" -> throw misuse("a fenced data source has only getConnection");
            default -> call.call();
        });
    }

    /** Wraps a connection that has no open transaction. From then on, use only the result. */
    public Connection connection(Connection target) {
        return new FencedConnection(this, target).proxy;
    }

    /** Returns the holds and terms that apply to the calling thread. */
    List<Tenure> holders() {
        return Tenure.ofCurrentThread().stream().filter(selected).toList();
    }

    List<Stamp> stamps(List<Tenure> holders) throws SQLException {
        if (holders.size() > MAX_HOLDERS || !holders.stream().allMatch(Tenure::isExclusive)) {
            throw misuse("only an exclusive hold or a term can be fenced, and at most 64 at once, unlike " + holders
                    + "; to ignore shared holds, use Fence.create().only(Tenure::isExclusive)" + detachHint(holders));
        }
        List<Stamp> stamps = holders.stream()
                .flatMap(holder -> Stamp.allOf(holder, idle != null ? idle : holder.ttl()))
                .toList();
        if (stamps.stream().anyMatch(stamp -> stamp.row().token() == 0)) {
            throw misuse("the group of one of " + holders + " has no generation; finalize the upgrade");
        }
        return stamps;
    }

    /** Returns the end of a message, for a program that keeps an explicit hold or term for other threads. */
    static String detachHint(List<Tenure> holders) {
        return holders.stream().anyMatch(Tenure::isAttached)
                ? "; if the result of acquire or campaign is not meant for this thread's SQL, call its detach()"
                : "";
    }

    static SQLException misuse(String message) {
        return new SQLException(message, INVALID_STATE);
    }
}

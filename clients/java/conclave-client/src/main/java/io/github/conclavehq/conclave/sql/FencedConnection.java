package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.Tenure;
import java.lang.reflect.InvocationTargetException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Begins and ends the fenced transactions of one connection. */
final class FencedConnection {
    private static final Pattern BEGIN =
            Pattern.compile("(?i)\\s*(START\\s+TRANSACTION|BEGIN\\s*(;|$|WORK|TRANSACTION|ISOLATION|READ))");
    private static final String NO_TRANSACTION = "Conclave's SQL fence runs each statement in a transaction, which this"
            + " one does not allow; exempt its lock with Fence.only, or in Spring with fenced = false, or for ShedLock with"
            + " conclave.fence.unfenced-tasks: ";

    final Connection proxy;
    private final Fence fence;
    private final Connection target;
    private final Lock lock = new ReentrantLock();
    private @Nullable Dialect dialect;
    /** Whether the open transaction has sent a statement. */
    private boolean used;
    /** Whether the driver's objects may have written without a statement. */
    private boolean exposed;
    /** The holders that it has checked. */
    private Holders checked = Holders.NONE;
    /** Why it could not begin. The commit repeats that, because frameworks can swallow an exception. */
    private @Nullable SQLException failure;
    /** The thread of a fenced transaction. It remains after a rollback, which other threads' work may outlast. */
    private @Nullable Thread owner;

    FencedConnection(Fence fence, Connection target) {
        this.fence = fence;
        this.target = target;
        proxy = Proxies.of(Connection.class, target, (method, args, call) -> switch (method.getName()) {
            case "createStatement" -> statement(Statement.class, (Statement) call.call(), "");
            case "prepareStatement", "prepareCall" ->
                statement(method.getReturnType(), (Statement) call.call(), args[0]);
            // The rollback to a savepoint from before the check would remove the fence.
            case "setSavepoint" -> locked(() -> execute(call));
            case "unwrap" -> beforeWrite(call);
            case "commit" -> locked(() -> commit(call));
            case "setAutoCommit" -> locked(() -> (boolean) args[0] ? commit(call) : open(call));
            case "rollback" -> args == null ? locked(() -> end(call)) : call.call();
            case "close" -> locked(() -> end(call));
            default -> call.call();
        });
    }

    private @Nullable Object locked(Callable<?> call) throws Exception {
        lock.lock();
        try (AutoCloseable unlock = lock::unlock) {
            return call.call();
        }
    }

    private Object statement(Class<?> type, Statement statement, Object prepared) {
        Holders creators = Holders.of(fence.holders());
        return Proxies.of(type, statement, (method, args, call) -> {
            if (method.getName().equals("setBlob") || method.getName().equals("setClob")) {
                return beforeWrite(call);
            }
            if (!method.getName().startsWith("execute")) {
                return method.getName().equals("getConnection") ? proxy : guard(call.call());
            }
            return locked(() -> {
                boolean inBlock = !fence.holders().isEmpty();
                if (!inBlock && checked.isEmpty() && !creators.remaining().isEmpty()) {
                    throw Fence.misuse("the statement was created in a fenced block, and cannot run outside it");
                }
                if (inBlock && target.getAutoCommit()) {
                    String sql = String.valueOf(args == null ? prepared : args[0]);
                    if (BEGIN.matcher(sql).lookingAt()) {
                        throw Fence.misuse("begin a fenced transaction with setAutoCommit(false), not with SQL");
                    }
                    statement.setFetchSize(0); // the fence's commit would close a cursor
                }
                return guard(execute(call));
            });
        });
    }

    /** Begins the transaction for a call that can write without a statement. Advance would commit such a write. */
    private @Nullable Object beforeWrite(Callable<?> call) throws Exception {
        exposed = true;
        return target.getAutoCommit() || fence.holders().isEmpty() ? call.call() : locked(() -> execute(call));
    }

    /** Wraps a result set that can write. */
    private @Nullable Object guard(@Nullable Object result) throws SQLException {
        if (!(result instanceof ResultSet rows)
                || rows.isClosed()
                || rows.getConcurrency() == ResultSet.CONCUR_READ_ONLY) {
            return result;
        }
        return Proxies.of(ResultSet.class, rows, (method, args, call) -> switch (method.getName()) {
            case "insertRow", "updateRow", "deleteRow", "refreshRow" -> locked(() -> execute(call));
            default -> call.call();
        });
    }

    private @Nullable Object open(Callable<?> autocommitOff) throws Exception {
        owner = used ? owner : null;
        if (exposed && target.getAutoCommit()) {
            execute(() -> null); // a later Advance would commit what the driver's objects have written
        }
        return autocommitOff.call();
    }

    private @Nullable Object execute(Callable<?> statement) throws Exception {
        if (owner != null && owner != Thread.currentThread()) {
            throw Fence.misuse("another thread's fenced transaction has this connection; give each thread its own");
        }
        requireValid();
        List<Tenure> holders = fence.holders();
        if (used && !checked.all().containsAll(holders)) {
            throw Fence.misuse("the connection is already in a transaction that began without one of " + holders
                    + ", so its reads may be outdated; take the lock first, and then begin the transaction"
                    + Fence.detachHint(holders));
        }
        if (!used && !target.getAutoCommit()) {
            owner = holders.isEmpty() ? null : Thread.currentThread();
            begin(holders);
        }
        if (used || holders.isEmpty()) {
            return statement.call();
        }
        target.setAutoCommit(false);
        try (AutoCloseable mode = () -> target.setAutoCommit(true);
                AutoCloseable unlessCommitted = this::abandon) {
            begin(holders);
            Object result = statement.call();
            proxy.commit();
            return result;
        } catch (InvocationTargetException e) {
            // PostgreSQL's states for VACUUM in a transaction, and for a procedure that commits.
            if (e.getCause() instanceof SQLException cause
                    && ("25001".equals(cause.getSQLState()) || "2D000".equals(cause.getSQLState()))) {
                throw new SQLException(NO_TRANSACTION + cause.getMessage(), cause.getSQLState(), cause);
            }
            throw e;
        }
    }

    private void requireValid() throws SQLException {
        if (failure != null) {
            throw failure;
        }
        for (Tenure holder : checked.all()) {
            // In this order, because another thread detaches it before the release.
            if (!holder.isHeld() && checked.remaining().contains(holder)) {
                Stamp.requireHeld(holder);
            }
        }
    }

    private void begin(List<Tenure> holders) throws SQLException {
        used = true;
        if (!holders.isEmpty()) {
            try {
                dialect = dialect == null ? Dialect.of(target) : dialect;
                check(holders);
            } catch (Exception e) {
                failure = e instanceof SQLException cause ? cause : new SQLException(e);
                throw failure;
            }
        }
    }

    /** Checks the holders' tokens. If another thread releases one of them meanwhile, it checks the others again. */
    private void check(List<Tenure> holders) throws Exception {
        checked = Holders.of(holders);
        try {
            requireValid();
            dialect.begin(fence.stamps(holders), fence.closesIdle);
        } catch (StaleFenceException e) {
            List<Tenure> remaining = checked.remaining();
            if (exposed || remaining.equals(holders)) {
                throw e;
            }
            target.commit(); // it has written nothing, and a rollback would undo setSchema
            dialect.restore();
            checked = Holders.NONE;
            if (remaining.isEmpty()) {
                owner = null;
            } else {
                check(remaining);
            }
        }
    }

    /** Runs a call that commits, unless the fence rejects the transaction. In that case, it rolls back. */
    private @Nullable Object commit(Callable<?> commit) throws Exception {
        try (AutoCloseable unlessCommitted = this::abandon) {
            if (exposed && !used && !target.getAutoCommit()) {
                begin(fence.holders());
            }
            requireValid();
            if (!checked.isEmpty()) {
                dialect.prepareCommit();
                owner = null;
            }
            commit.call();
            checked = Holders.NONE;
            return null;
        }
    }

    private @Nullable Object end(Callable<?> rollbackOrClose) throws Exception {
        try (AutoCloseable always = rollbackOrClose::call) {
            abandon();
            return null;
        }
    }

    /** Forgets the transaction. It rolls back a fenced one, or else ends the connection, so that nothing commits it. */
    private void abandon() throws Exception {
        boolean fenced = !checked.isEmpty();
        checked = Holders.NONE;
        used = false;
        failure = null;
        try {
            if (fenced) {
                target.rollback();
                dialect.restore();
            }
        } catch (Exception e) {
            try (AutoCloseable discard = () -> target.abort(Runnable::run)) {
                throw e;
            }
        }
    }
}

package io.github.conclavehq.conclave.database;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Session;
import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.sql.Fence;
import io.github.conclavehq.conclave.sql.StaleFenceException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

/** Covers the holds and terms that a thread acquires without a block. */
class ExplicitHoldTest extends DatabaseCase {
    private static final String ROWS = "SELECT count(*) FROM conclave_fence";

    private static void elsewhere(Runnable code) {
        CompletableFuture.runAsync(code, task -> new Thread(task).start()).join();
    }

    private void add() throws SQLException {
        try (Connection connection = fenced.getConnection()) {
            run(connection, ADD);
        }
    }

    private void lose(Hold hold) {
        sandbox.breakLock(hold.name());
        assertThrows(LostException.class, hold::verify);
    }

    @Test
    void formerHolderIsRejectedUntilItCloses() throws SQLException {
        Hold hold = client.mutex("a").acquire();
        add();
        run(plain, "UPDATE conclave_fence SET token = token + 1000");
        sandbox.breakLock("a");
        assertThrows(StaleFenceException.class, this::add);
        assertFails("close it; if the result of acquire", this::add);
        assertValue(1, BALANCE);
        assertThrows(LostException.class, hold::close);
        add();
        assertValue(2, BALANCE);
    }

    @Test
    void transactionMustBeInsideTheGrant() throws SQLException {
        for (Supplier<Tenure> take : List.<Supplier<Tenure>>of(
                client.mutex("a")::acquire,
                () -> client.mutex("a").tryAcquire().orElseThrow(),
                client.election("a")::campaign,
                () -> client.election("a").tryCampaign(Duration.ZERO).orElseThrow())) {
            try (Connection connection = transaction()) {
                try (Tenure tenure = take.get()) {
                    run(connection, ADD);
                }
                assertFails("commit before the release", connection::commit);
                run(connection, BALANCE);
                try (Tenure tenure = take.get()) {
                    assertFails("take the lock first", () -> run(connection, ADD));
                }
            }
        }
        assertValue(0, BALANCE);
    }

    @Test
    void sharedAndDetachedHoldsFenceNoThread() throws SQLException {
        Hold hold = client.mutex("a").acquire();
        hold.detach();
        try (Hold shared = client.mutex("b").shared().acquire()) {
            add();
        }
        assertValue(0, ROWS);
        hold.call(same -> {
            add();
            return null;
        });
        assertValue(1, ROWS);
        lose(hold);
        add();
    }

    @Test
    void anotherThreadMayCloseItAtAnyStep() throws SQLException {
        try (Connection connection = transaction()) {
            Hold first = client.mutex("a").acquire();
            PreparedStatement prepared = connection.prepareStatement(ADD);
            elsewhere(first::close);
            prepared.execute();
            connection.commit();

            Hold second = client.mutex("a").acquire();
            prepared.execute();
            elsewhere(second::close);
            prepared.execute();
            connection.commit();
        }
        assertValue(3, BALANCE);
        assertEquals(List.of(), Tenure.ofCurrentThread());
    }

    /** The predicate runs between the reading of the thread's holds and their check. */
    @Test
    void anotherThreadMayCloseItDuringTheCheck() throws SQLException {
        for (boolean autocommit : List.of(true, false)) {
            for (int step = 1; step <= 3; step++) {
                try (Hold kept = autocommit ? null : client.mutex("kept").acquire()) {
                    Hold given = client.mutex("given").acquire();
                    int[] left = {step};
                    Fence fence = Fence.create().only(tenure -> {
                        if (tenure == given && --left[0] == 0) {
                            elsewhere(given::close);
                        }
                        return true;
                    });
                    try (Connection connection = fence.dataSource(pool).getConnection()) {
                        connection.setAutoCommit(autocommit);
                        run(connection, ADD);
                        connection.setAutoCommit(true);
                    }
                    assertEquals(0, left[0]);
                    if (kept != null) {
                        assertValue(kept.token(), "SELECT token FROM conclave_fence WHERE name = 'kept'");
                    }
                }
            }
        }
        assertValue(6, BALANCE);
    }

    @Test
    void blockDependsOnItDespiteAnotherThreadsRelease() throws SQLException {
        Hold hold = client.mutex("a").acquire();
        try (Block block = hold.enter();
                Connection connection = transaction()) {
            run(connection, ADD);
            elsewhere(hold::release);
            assertThrows(StaleFenceException.class, connection::commit);
        }
    }

    @Test
    void nextGrantReplacesALostOneThatWasNeverClosed() throws SQLException {
        lose(client.mutex("a").acquire());
        try (Hold next = client.mutex("a").acquire()) {
            add();
            assertValue(next.token(), "SELECT token FROM conclave_fence");
        }
        assertEquals(List.of(), Tenure.ofCurrentThread());
    }

    @Test
    void lostHoldsDoNotPileUp() {
        for (int i = 0; i < 65; i++) {
            lose(client.mutex("lock " + i).acquire());
        }
        assertEquals(1, Tenure.ofCurrentThread().size());
    }

    @Test
    void onlyTheThreadsOwnCloseOfTheClientOrSessionFreesIt() throws SQLException {
        try (Session session = client.openSession(Duration.ofMinutes(1))) {
            client.mutex("a").session(session).acquire();
        }
        add();
        try (Conclave other = sandbox.connect()) {
            other.mutex("b").acquire();
            elsewhere(other::close);
            assertThrows(StaleFenceException.class, this::add);
        }
        add();
        assertValue(2, BALANCE);
    }
}

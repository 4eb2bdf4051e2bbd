package io.github.conclavehq.conclave.database;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.sql.Fence;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

/** A test with the database of TestJDBC in test/clients/database, and an account whose balance is 0. */
@ConclaveTest
@Timeout(120)
abstract class DatabaseCase {
    static final String DRIVER = System.getProperty("driver");
    static final String URL = Databases.url(DRIVER, System.getProperty("port"), System.getProperty("database"));
    static final String ADD = "UPDATE account SET balance = balance + 1";
    static final String BALANCE = "SELECT balance FROM account";

    Sandbox sandbox;
    Conclave client;
    /** It has one connection, so the fence cannot take a second. */
    HikariDataSource pool;

    DataSource fenced;
    Connection plain;

    @BeforeEach
    void connect(Sandbox given) throws SQLException {
        sandbox = given;
        client = sandbox.client();
        pool = Databases.pool(URL, 1);
        fenced = Fence.wrap(pool);
        plain = DriverManager.getConnection(URL);
        run(plain, "UPDATE account SET balance = 0");
        run(plain, "DELETE FROM conclave_fence");
    }

    @AfterEach
    void disconnect() throws SQLException {
        pool.close();
        plain.close();
    }

    Connection transaction() throws SQLException {
        Connection connection = fenced.getConnection();
        connection.setAutoCommit(false);
        return connection;
    }

    static String run(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return Databases.value(statement, sql);
        }
    }

    void assertValue(long expected, String query) throws SQLException {
        assertEquals(Long.toString(expected), run(plain, query));
    }

    static void assertFails(String text, Executable code) {
        String message = assertThrows(SQLException.class, code).getMessage();
        assertTrue(message.contains(text), message);
    }
}

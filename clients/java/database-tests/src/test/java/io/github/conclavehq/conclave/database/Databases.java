package io.github.conclavehq.conclave.database;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Connects to the servers of test/clients/database. */
final class Databases {
    private Databases() {}

    /** The driver is postgresql, mariadb or mysql. */
    static String url(String driver, String port, String database) {
        String user = driver.equals("postgresql") ? "user=postgres&sslmode=disable" : "user=root&sslMode=DISABLED";
        return "jdbc:" + driver + "://127.0.0.1:" + port + "/" + database + "?" + user;
    }

    static HikariDataSource pool(String url, int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        pool.setMinimumIdle(0);
        pool.setMaximumPoolSize(size);
        return pool;
    }

    /** Returns the first value of a statement's result, or an empty string. */
    static String value(Statement statement, String sql) throws SQLException {
        if (!statement.execute(sql)) {
            return "";
        }
        try (ResultSet rows = statement.getResultSet()) {
            return rows.next() ? rows.getString(1) : "";
        }
    }
}

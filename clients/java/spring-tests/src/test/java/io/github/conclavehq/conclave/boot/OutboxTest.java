package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobOutbox;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** A job commits with the open transaction, or adding it throws. The pools have no autocommit, which would save a row. */
@ConclaveTest
@Timeout(120)
final class OutboxTest {
    static class Pools {
        private static HikariDataSource newPool() {
            HikariDataSource pool = new HikariDataSource();
            pool.setJdbcUrl(System.getProperty("jdbc.url"));
            pool.setMaximumPoolSize(3);
            pool.setAutoCommit(false);
            return pool;
        }

        @Bean
        HikariDataSource pool() {
            return newPool();
        }

        @Bean
        HikariDataSource other() {
            return newPool();
        }

        @Bean
        @Primary
        DataSource proxy(@Qualifier("pool") DataSource pool) {
            return new LazyConnectionDataSourceProxy(pool);
        }

        @Bean
        JdbcTransactionManager proxyManager(@Qualifier("proxy") DataSource proxy) {
            return new JdbcTransactionManager(proxy);
        }

        @Bean
        JdbcTransactionManager otherManager(@Qualifier("other") DataSource other) {
            return new JdbcTransactionManager(other);
        }
    }

    static void afterCommit(Runnable code) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                code.run();
            }
        });
    }

    private static void in(PlatformTransactionManager manager, Runnable code) {
        new TransactionTemplate(manager).executeWithoutResult(status -> code.run());
    }

    @Test
    void jobCommitsOrThrows(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class, Pools.class)
                .run("--conclave.fence.data-source=pool", "--conclave.listeners.queues.pools.max-attempts=37")) {
            var main = context.getBean("proxyManager", PlatformTransactionManager.class);
            var other = context.getBean("otherManager", PlatformTransactionManager.class);
            DataSource proxy = context.getBean(DataSource.class);
            JdbcTemplate jdbc = new JdbcTemplate(proxy);
            Runnable add = () -> context.getBean(JobOutbox.class).add("pools", "body");
            TransactionTemplate separate = new TransactionTemplate(main);
            separate.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);

            in(main, add);
            in(main, () -> afterCommit(() -> separate.executeWithoutResult(status -> add.run())));
            in(other, () -> {
                jdbc.execute("SELECT 1"); // binds a connection that nobody commits
                add.run();
            });
            separate.executeWithoutResult(status -> {
                add.run();
                status.setRollbackOnly();
            });
            String remedy = "needs an open transaction";
            assertFails(remedy, () -> in(main, () -> afterCommit(add)));
            assertFails(remedy, () -> in(main, () -> afterCommit(() -> in(main, add))));
            assertFails(remedy, () -> in(new JdbcTransactionManager(proxy), add));

            String rows = " FROM conclave_outbox WHERE queue = 'pools'";
            List<String> options = separate.execute(status -> jdbc.queryForList("SELECT options" + rows, String.class));
            in(main, () -> jdbc.update("DELETE" + rows));
            assertEquals(3, options.size());
            assertTrue(options.get(0).contains("37"), options.get(0));
        }
    }
}

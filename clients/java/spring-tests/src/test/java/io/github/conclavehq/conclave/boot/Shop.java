package io.github.conclavehq.conclave.boot;

import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.spring.JobListener;
import io.github.conclavehq.conclave.spring.JobOutbox;
import io.github.conclavehq.conclave.spring.Locked;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** The application of TestSpringFaults. Each booking adds one to the counter, and one job that records its number. */
@EnableAutoConfiguration
@Import({Shop.Bookings.class, Shop.Web.class})
public class Shop {
    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }

    record Booked(long number) {}

    static class Bookings {
        @Autowired
        Accounts accounts;

        @Autowired
        JobOutbox outbox;

        @Autowired
        JdbcTemplate jdbc;

        @Locked("account/#{#id}")
        @Transactional
        public long book(long id) {
            Account account = accounts.findById(id).orElseThrow();
            account.add(1);
            outbox.add("booked", new Booked(account.balance));
            return account.balance;
        }

        @JobListener(queue = "booked", concurrency = 2)
        @Transactional
        public void record(Booked booked, Job job) {
            jdbc.update("INSERT INTO booked VALUES (?, ?) ON CONFLICT DO NOTHING", job.key(), booked.number());
        }
    }

    @RestController
    static class Web {
        @Autowired
        Bookings bookings;

        @Autowired
        Accounts accounts;

        @Autowired
        LoadBalancerClient balancer;

        private final RestClient http = RestClient.create();

        /** It loads the entity before the lock, as an authorization check would. */
        @PostMapping("/book")
        long book() {
            return bookings.book(accounts.findById(1L).orElseThrow().id);
        }

        @PostMapping("/balanced")
        Long balanced() {
            return http.post()
                    .uri(balancer.choose("shop").getUri().resolve("/book"))
                    .retrieve()
                    .body(Long.class);
        }
    }
}

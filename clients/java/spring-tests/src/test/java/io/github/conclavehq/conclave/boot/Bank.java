package io.github.conclavehq.conclave.boot;

import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.spring.LeaderOnly;
import io.github.conclavehq.conclave.spring.Locked;
import java.util.Optional;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

/** Runs any code under each combination of annotations. Scheduling is off. */
@EnableAutoConfiguration
@EnableSchedulerLock(defaultLockAtMostFor = "1m")
class Bank {
    @Locked("account/#{#id}")
    @Transactional
    public void book(long id, Runnable code) {
        code.run();
    }

    @Locked("account/#{#id}")
    public void withoutTransaction(long id, Runnable code) {
        code.run();
    }

    @Locked("account/#{#id}")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void separately(long id, Runnable code) {
        code.run();
    }

    @Locked(value = "account/#{#id}", timeout = "0", fenced = false)
    @Transactional
    public void unfenced(Long id, Runnable code) {
        code.run();
    }

    @Scheduled(fixedDelay = 1000)
    @LeaderOnly
    @Transactional
    public Optional<Long> lead(Runnable code) {
        code.run();
        return Optional.of(Term.current().token());
    }

    @Scheduled(fixedDelay = 1000)
    @LeaderOnly(value = "unfenced", fenced = false)
    @Transactional
    public Optional<Long> leadUnfenced(Runnable code) {
        return lead(code);
    }

    @SchedulerLock(name = "report")
    @Transactional
    public void report(Runnable code) {
        code.run();
    }
}

package io.github.conclavehq.conclave.boot;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.junit.TestServer;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import java.util.Optional;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.test.support.AbstractExtensibleLockProviderIntegrationTest;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** ShedLock's own tests for providers. */
@Tag("slow")
@Timeout(300)
final class ShedLockProviderTest extends AbstractExtensibleLockProviderIntegrationTest {
    private static final String KEEPS = "a lock outlasts lockAtMostFor; see ShedLockTest.lockOutlastsLockAtMostFor";

    private Sandbox sandbox;

    /** JUnit also creates an instance for a disabled test, and would never close its sandbox. */
    @BeforeEach
    void open() {
        sandbox = TestServer.shared().sandbox();
    }

    @AfterEach
    void close() {
        sandbox.close();
    }

    @Override
    protected ConclaveLockProvider getLockProvider() {
        return new ConclaveLockProvider(sandbox.client());
    }

    private boolean isFree(String name) {
        Optional<SimpleLock> lock = new ConclaveLockProvider(sandbox.connect()).lock(lockConfig(name));
        lock.ifPresent(SimpleLock::unlock);
        return lock.isPresent();
    }

    @Override
    protected void assertUnlocked(String name) {
        assertTrue(isFree(name));
    }

    @Override
    protected void assertLocked(String name) {
        assertFalse(isFree(name));
    }

    @Override
    @Test
    @Disabled(KEEPS)
    public void shouldTimeout() {}

    @Override
    @Test
    @Disabled(KEEPS)
    public void shouldNotBeAbleToExtendExpiredLock() {}
}

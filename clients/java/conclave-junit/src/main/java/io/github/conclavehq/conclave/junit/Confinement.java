package io.github.conclavehq.conclave.junit;

import java.util.HashSet;
import java.util.Set;

/** Keeps the clients of this JVM from other clusters while a test uses a sandbox. They read a system property. */
final class Confinement {
    private static final String PROPERTY = "conclave.junit.sandboxes";
    /** The endpoints of test servers, and the namespaces of sandboxes, whose clients may use any proxy. */
    private static final Set<String> ALLOWED = new HashSet<>();
    /** The namespaces of the open sandboxes that no test class has created. */
    private static final Set<String> OWN = new HashSet<>();

    private static int classes;

    private Confinement() {}

    static synchronized void serverStarted(String endpoint) {
        ALLOWED.add(endpoint);
        publish();
    }

    /** A sandbox of a test class counts only while such a class runs, because Spring caches it with its context. */
    static synchronized void sandboxOpened(String namespace) {
        ALLOWED.add(namespace);
        if (classes == 0) {
            OWN.add(namespace);
        }
        publish();
    }

    static synchronized void sandboxClosed(String namespace) {
        ALLOWED.remove(namespace);
        OWN.remove(namespace);
        publish();
    }

    static synchronized void countClasses(int change) {
        classes += change;
        publish();
    }

    private static void publish() {
        if (classes == 0 && OWN.isEmpty()) {
            System.clearProperty(PROPERTY);
        } else {
            System.setProperty(PROPERTY, String.join(" ", ALLOWED));
        }
    }
}

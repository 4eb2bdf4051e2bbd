package io.github.conclavehq.conclave.driver;

/** The failure that the test has asked for. */
final class Declined extends RuntimeException {
    Declined(String message) {
        super(message);
    }
}

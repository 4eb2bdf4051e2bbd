package io.github.conclavehq.conclave.driver;

import java.util.concurrent.locks.LockSupport;

/** Reports the client's log as events. */
final class DriverLog implements System.Logger {
    private final boolean warnings;
    volatile boolean blocked;
    volatile boolean muted;

    DriverLog(boolean warnings) {
        this.warnings = warnings;
    }

    @Override
    public String getName() {
        return "driver";
    }

    @Override
    public boolean isLoggable(Level level) {
        return true;
    }

    @Override
    public void log(Level level, java.util.ResourceBundle bundle, String message, Throwable cause) {
        while (blocked) {
            LockSupport.park();
        }
        if (muted) {
            return;
        }
        if (level == Level.ERROR || (level == Level.WARNING && warnings)) {
            Operation.write(0, level == Level.ERROR ? "logged" : "warned", "message", message);
        } else {
            System.err.println(level + " " + message);
        }
    }

    @Override
    public void log(Level level, java.util.ResourceBundle bundle, String format, Object... arguments) {
        log(level, bundle, format, (Throwable) null);
    }
}

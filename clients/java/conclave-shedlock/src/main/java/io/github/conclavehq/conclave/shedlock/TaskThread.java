package io.github.conclavehq.conclave.shedlock;

import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;

/**
 * Recognizes the one caller that runs the task, and unlocks, on the thread that asks for the lock: ShedLock's executor.
 * The annotation and applications create their own instances of it, and it has no hook, so only the stack shows it.
 */
final class TaskThread {
    private static final StackWalker STACK = StackWalker.getInstance(StackWalker.Option.SHOW_HIDDEN_FRAMES);

    private TaskThread() {}

    /** Reports whether the innermost executor is asking a provider for a lock, as opposed to running its task. */
    static boolean isCurrent() {
        String callee = "";
        for (StackWalker.StackFrame frame : STACK.walk(frames -> frames.toList())) {
            if (frame.getClassName().equals(DefaultLockingTaskExecutor.class.getName())) {
                return callee.equals("lock");
            }
            callee = frame.getMethodName();
        }
        return false;
    }
}

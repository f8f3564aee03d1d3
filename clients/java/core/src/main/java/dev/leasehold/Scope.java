package dev.leasehold;

/** Runs work on the calling thread, interrupts it if its hold is lost, and then releases the hold. */
final class Scope {
    /** The sidecar stores no more of the error of a job. */
    private static final int MAX_FAILURE_LENGTH = 512;

    private final Interrupter interrupter = new Interrupter();
    private final Hold hold;

    Scope(Hold hold) {
        this.hold = hold;
        hold.whenLost().thenRun(this::interrupt);
    }

    /** Interrupts the work, but never what the thread does after it. */
    void interrupt() {
        interrupter.interrupt();
    }

    /** Returns null if the work has stopped at an interrupt of this scope that was not for a loss. */
    <T, E extends Exception> T call(Task<T, E> task) throws E, InterruptedException {
        T result;
        try {
            result = task.call(hold);
        } catch (Throwable error) {
            String failure = error.toString();
            boolean stoppedByScope = interrupter.end() && error instanceof InterruptedException;
            try {
                hold.close(failure.substring(0, Math.min(failure.length(), MAX_FAILURE_LENGTH)));
            } catch (LockLostException lost) {
                if (stoppedByScope) throw lost;
                error.addSuppressed(lost);
            }
            if (stoppedByScope) return null;
            throw error;
        }
        interrupter.end();
        hold.close();
        return result;
    }
}

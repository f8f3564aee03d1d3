package dev.leasehold.shedlock;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The Spring transaction of the calling thread. spring-tx is optional, so only {@link Spring} refers to it. */
final class Transactions {
    private static final boolean HAS_SPRING = hasSpring();

    private Transactions() {}

    /** Runs the action after the commit or rollback, or now if the thread has no transaction. */
    static void afterCompletion(Runnable action) {
        if (!HAS_SPRING || !Spring.defer(action)) action.run();
    }

    private static boolean hasSpring() {
        try {
            Class.forName("org.springframework.transaction.support.TransactionSynchronizationManager");
            return true;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    private static final class Spring {
        static boolean defer(Runnable action) {
            if (!TransactionSynchronizationManager.isSynchronizationActive()) return false;
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int status) {
                    action.run();
                }
            });
            return true;
        }
    }
}

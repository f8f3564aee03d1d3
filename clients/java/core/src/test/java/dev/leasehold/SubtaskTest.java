package dev.leasehold;

import static dev.leasehold.Fixture.LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.leasehold.Transport.Operation;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

/** The outcomes of locks that stopped work has taken on other threads. */
class SubtaskTest {
    private interface Step {
        void run() throws Exception;
    }

    private interface Subtask {
        void run(Step request) throws Exception;
    }

    private final Fixture fixture = new Fixture();
    private final LeaseholdClient client = fixture.client;
    private final DistributedLock lock = client.lock("rows");

    /** The ways in which a subtask runs a request under the lock, and ends after an interrupt. */
    private final Map<String, Subtask> subtasks = Map.of(
            "throws", request -> lock.run(LONG, hold -> request.run()),
            "wraps", request -> lock.run(LONG, hold -> {
                throw new IOException(assertThrows(InterruptedException.class, request::run));
            }),
            "restores the flag", request -> lock.run(LONG, hold -> {
                assertThrows(InterruptedException.class, request::run);
                Thread.currentThread().interrupt();
            }),
            "closes", request -> {
                try (Hold _ = lock.acquire()) {
                    request.run();
                }
            });

    @Test
    void aLockInASubtaskIsInterruptedByTheResignationOfItsLeader() throws Exception {
        for (var subtask : subtasks.entrySet()) {
            client.election("e").lead(term -> invoke(subtask.getValue(), () -> term.requestRelease("maintenance")));
            assertEquals(Outcome.INTERRUPTED, lastOutcome("rows"), subtask.getKey());
        }
    }

    @Test
    void aLockInASubtaskIsInterruptedByTheLossOfTheOuterLock() {
        for (var subtask : subtasks.entrySet()) {
            assertThrows(LockLostException.class, () -> client.lock("outer").run(LONG, outer ->
                    invoke(subtask.getValue(), () -> fixture.sidecar.lose("outer"))));
            assertEquals(Outcome.INTERRUPTED, lastOutcome("rows"), subtask.getKey());
        }
    }

    @Test
    void aLockInASubtaskIsInterruptedAlsoIfItsLeaderHasAlreadyEnded() throws Exception {
        for (var subtask : subtasks.entrySet()) {
            try (var pool = Executors.newSingleThreadExecutor()) {
                CompletableFuture<Void> started = new CompletableFuture<>();
                client.election("e").lead(term -> {
                    pool.submit(() -> call(subtask.getValue(), () -> started.complete(null)));
                    started.get();
                    term.requestRelease("maintenance");
                    term.awaitStop();
                });
                pool.shutdownNow();
            }
            assertEquals(Outcome.INTERRUPTED, lastOutcome("rows"), subtask.getKey());
        }
    }

    @Test
    void aLockThatBeginsDuringTheDrainIsInterruptedIfTheLeaderCancelsIt() throws Exception {
        client.election("e").lead(term -> {
            term.requestRelease("maintenance");
            term.awaitStop();
            try (var pool = Executors.newSingleThreadExecutor()) {
                pool.submit(() -> call(subtasks.get("throws"), pool::shutdownNow));
            }
        });
        assertEquals(Outcome.INTERRUPTED, lastOutcome("rows"));
    }

    @Test
    void anInterruptWithoutAStopAddsNoDelay() throws Exception {
        client.election("earlier").lead(term -> {
            term.requestRelease("maintenance");
            term.awaitStop();
        });
        for (var subtask : subtasks.entrySet()) {
            try (var pool = Executors.newSingleThreadExecutor()) {
                pool.submit(() -> call(subtask.getValue(), pool::shutdownNow));
            }
            boolean throwing = List.of("throws", "wraps").contains(subtask.getKey());
            assertEquals(throwing ? Outcome.FAILED : Outcome.DONE, lastOutcome("rows"), subtask.getKey());
        }
    }

    @Test
    void aStepThatFinishesInADrainAndATermThatItsThreadClosesAreDone() throws Exception {
        client.election("e").lead(term -> inThread(() -> {
            lock.run(LONG, hold -> term.requestRelease("maintenance"));
            term.close();
        }));
        assertEquals(List.of(Outcome.DONE, Outcome.DONE), List.of(lastOutcome("rows"), lastOutcome("e")));
    }

    @Test
    void laterLocksOfOtherThreadsAreNotDelayedWhileStoppedWorkStillRuns() throws Exception {
        client.election("e").lead(term -> {
            term.requestRelease("maintenance");
            term.awaitStop();
            inThread(() -> {
                Hold hold = lock.acquire();
                term.requestRelease("each renewal repeats the request");
                hold.close();
            });
            assertEquals(Outcome.DONE, lastOutcome("rows"));
            inThread(() -> assertThrows(IOException.class, () -> lock.run(LONG, hold -> {
                throw new IOException();
            })));
            assertEquals(Outcome.FAILED, lastOutcome("rows"));
        });
    }

    /** Runs a subtask by invokeAll, which passes an interrupt of the caller on to it. */
    private static void invoke(Subtask subtask, Runnable stop) throws InterruptedException {
        try (var pool = Executors.newVirtualThreadPerTaskExecutor()) {
            pool.<Void>invokeAll(List.of(() -> call(subtask, stop)));
        }
    }

    /** Runs a subtask with a request that ends only by an interrupt. */
    private static Void call(Subtask subtask, Runnable onRequest) throws Exception {
        subtask.run(() -> {
            onRequest.run();
            Fixture.awaitInterrupt();
        });
        return null;
    }

    /** Runs a step on another thread, and waits for it despite an interrupt. */
    private static void inThread(Step step) throws ExecutionException {
        FutureTask<Void> task = Fixture.inThread(() -> {
            step.run();
            return null;
        });
        while (true) {
            try {
                task.get();
                return;
            } catch (InterruptedException e) {
                // The stop of the leader.
            }
        }
    }

    private Outcome lastOutcome(String name) {
        return fixture.requests(Operation.RELEASE).stream()
                .filter(request -> request.resource().name().equals(name))
                .toList()
                .getLast()
                .outcome();
    }
}

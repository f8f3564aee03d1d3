package dev.leasehold;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * An event that fires once. Each subscriber has its own future and is notified on its own thread,
 * so a subscriber that blocks or cancels its future affects no other one.
 */
final class Signal<T> {
    private final List<CompletableFuture<T>> subscribers = new ArrayList<>();
    private T value;

    synchronized Optional<T> value() {
        return Optional.ofNullable(value);
    }

    synchronized CompletableFuture<T> subscribe() {
        if (value != null) return CompletableFuture.completedFuture(value);
        CompletableFuture<T> future = new CompletableFuture<>();
        subscribers.removeIf(CompletableFuture::isDone);
        subscribers.add(future);
        return future;
    }

    synchronized void fire(T event) {
        if (value != null) return;
        value = event;
        subscribers.forEach(future -> Threads.executeWithRetries(Threads.WORKERS, () -> future.complete(event)));
        subscribers.clear();
    }
}

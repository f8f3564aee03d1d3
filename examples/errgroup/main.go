// Every replica serves HTTP, and one of them relays the rows of an outbox.
package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"leasehold.dev/leasehold"
)

func main() {
	client, err := leasehold.New()
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return client.Election("outbox").Run(ctx, func(ctx context.Context, term *leasehold.Hold) error {
			return lead(ctx, term, client.Lock("outbox-rows", leasehold.WithWait(time.Second)))
		})
	})
	group.Go(func() error { return serve(ctx) })
	// ErrLeaderStuck and ErrLeaderReturned must end the process, because the leader's work may still run.
	if err := group.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func lead(ctx context.Context, term *leasehold.Hold, rows *leasehold.Locker) error {
	log.Println("leading with token", term.Fence())
	for ctx.Err() == nil {
		// A shutdown lets the current batch finish. The loss of the lock still cancels it.
		err := rows.Run(context.WithoutCancel(ctx), func(batch context.Context, hold *leasehold.Hold) error {
			if !term.Valid() {
				return nil // The term has ended during the wait for the lock.
			}
			return relay(batch, hold.Fence())
		})
		if err != nil {
			log.Println("the batch has failed:", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
	log.Println("stopped leading")
	return term.Release() // No request is left, so the next leader need not wait for the crash delay.
}

// relay stands for your work. Send the token with each write.
func relay(ctx context.Context, fence leasehold.Fence) error {
	log.Println("relayed a batch with token", fence)
	return ctx.Err()
}

func serve(ctx context.Context) error {
	server := &http.Server{
		Addr:    net.JoinHostPort(cmp.Or(os.Getenv("HOST"), "127.0.0.1"), cmp.Or(os.Getenv("PORT"), "8080")),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }),
	}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.WithoutCancel(ctx))
	}
}

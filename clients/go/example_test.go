package leasehold_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

// The examples use a fake, so that they run without a sidecar. A program gets its
// client from leasehold.New.
func Example() {
	client := leaseholdtest.New().Client()

	err := client.Lock("invoices").Run(context.Background(), func(ctx context.Context, hold *leasehold.Hold) error {
		fmt.Println("sending invoices with token", hold.Fence())
		return nil
	}, leasehold.WithWait(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	// Output: sending invoices with token 1
}

func ExampleLocker_TryAcquire() {
	printers := leaseholdtest.New().Client().Semaphore("printers", 2)

	for range 3 {
		hold, ok, err := printers.TryAcquire(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		if ok {
			defer hold.Release()
		}
		fmt.Println(ok)
	}
	// Output:
	// true
	// true
	// false
}

func ExampleHold_ReleaseRequested() {
	lock := leaseholdtest.New().Client().Lock("reindex")

	err := lock.Run(context.Background(), func(ctx context.Context, hold *leasehold.Hold) error {
		// Usually another process asks.
		if err := lock.RequestRelease(ctx, "a deployment waits"); err != nil {
			return err
		}
		select {
		case <-hold.ReleaseRequested():
			fmt.Println("stopping early")
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: stopping early
}

func ExampleElection_Run() {
	client := leaseholdtest.New().Client()
	ctx, shutDown := context.WithCancel(context.Background())
	defer shutDown()

	err := client.Election("scheduler").Run(ctx, func(ctx context.Context, term *leasehold.Hold) error {
		fmt.Println("leading")
		shutDown()
		<-ctx.Done()
		// No request is left, so the next leader need not wait for the crash delay.
		return term.Release()
	})
	fmt.Println("resigned:", err)
	// Output:
	// leading
	// resigned: <nil>
}

func ExampleJob_TryRun() {
	job := leaseholdtest.New().Client().Job("report", leasehold.Cron("0 3 * * *"), 10*time.Minute)

	for range 2 {
		ran, err := job.TryRun(context.Background(), func(ctx context.Context, run *leasehold.JobRun) error {
			return nil // Write the report for run.Tick.
		})
		fmt.Println(ran, err)
	}
	// Output:
	// true <nil>
	// false <nil>
}

func Example_lostLock() {
	fake := leaseholdtest.New()

	err := fake.Client().Lock("invoices").Run(context.Background(), func(ctx context.Context, _ *leasehold.Hold) error {
		fake.Lose("invoices")
		return ctx.Err()
	})
	fmt.Println(errors.Is(err, leasehold.ErrLost))
	// Output: true
}

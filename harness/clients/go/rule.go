package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"leasehold.dev/leasehold"
)

// rule is the program for the table of rules: see test/clients/README.md.
func rule(client *leasehold.Client, kind, name, work string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	options, atMost := []leasehold.LockOption{leasehold.WithWait(time.Hour)}, time.Hour
	switch work {
	case "time-out":
		options[0] = leasehold.WithWait(3 * time.Second)
	case "overrun":
		atMost = 5 * time.Second
		options = append(options, leasehold.WithAtMost(atMost))
	case "cancel":
		request, cancel := context.WithCancel(context.Background())
		context.AfterFunc(ctx, cancel)
		ctx = request
	}
	lock := client.Lock(name, options...)
	inner := client.Lock(name+"-inner", leasehold.WithWait(time.Hour))
	terms := 0
	body := func(ctx context.Context, hold *leasehold.Hold) error {
		fmt.Println("started", os.Getpid(), hold.Fence())
		switch work {
		case "quit":
			hold.Valid()
			return nil
		case "lose-inner":
			if terms++; terms == 1 {
				return errors.Join(fmt.Errorf("a step: %w", lose(ctx, inner)), errors.New("the rollback has failed"))
			}
		case "release-after-loss":
			if terms++; terms == 1 {
				_ = lose(ctx, inner)
				return hold.Release()
			}
		case "return":
			return nil
		case "fail":
			return errors.New("the password is hunter2")
		case "nest":
			_, err := lock.Acquire(ctx)
			return err
		case "ignore", "ignore-once", "overrun":
			time.Sleep(time.Hour)
		}
		<-ctx.Done()
		fmt.Println("told")
		switch work {
		case "drain", "inner", "subtask":
			return nil
		case "release":
			return hold.Release()
		case "save":
			return save(ctx, hold, inner)
		case "linger":
			bufio.NewScanner(os.Stdin).Scan()
		case "clean-up":
			bufio.NewScanner(os.Stdin).Scan()
			fmt.Println("finished")
		}
		return ctx.Err()
	}

	var err error
	switch kind {
	case "lock":
		err = lock.Run(ctx, body)
	case "term":
		switch election := client.Election(name); work {
		case "ignore-once":
			err = election.RunOnce(ctx, body)
		case "inner":
			err = election.Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error { return inner.Run(ctx, body) })
		case "subtask":
			err = election.Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				result := make(chan error)
				go func() { result <- inner.Run(ctx, body) }()
				return <-result
			})
		default:
			err = election.Run(ctx, body)
		}
	case "run":
		_, err = client.Job(name, leasehold.Every(time.Second), atMost).TryRun(ctx,
			func(ctx context.Context, run *leasehold.JobRun) error { return body(ctx, run.Hold) })
	case "permit":
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() {
				for range 10 {
					_ = client.Semaphore(name, 1).Run(ctx, body)
				}
			})
		}
		callers.Wait()
	}
	if work == "return" || work == "quit" {
		log.Print(err)
		<-ctx.Done()
	} else if err != nil {
		log.Fatal(err)
	}
}

func lose(ctx context.Context, lock *leasehold.Locker) error {
	return lock.Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error {
		<-ctx.Done()
		return ctx.Err()
	}, leasehold.WithAtMost(time.Second))
}

// save is the last step of a leader whose ctx is cancelled.
func save(ctx context.Context, term *leasehold.Hold, lock *leasehold.Locker) error {
	saving := context.WithoutCancel(ctx)
	if errors.Is(context.Cause(ctx), leasehold.ErrResignRequested) {
		saving = term.Context()
	}
	for range 5 {
		err := lock.Run(saving, func(ctx context.Context, _ *leasehold.Hold) error {
			if ctx.Err() == nil {
				fmt.Println("saved")
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

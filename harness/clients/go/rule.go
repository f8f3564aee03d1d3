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
	}
	lock := client.Lock(name, options...)
	body := func(ctx context.Context, hold *leasehold.Hold) error {
		fmt.Println("started", os.Getpid(), hold.Fence())
		switch work {
		case "return":
			return nil
		case "fail":
			return errors.New("the password is hunter2")
		case "nest":
			_, err := lock.Acquire(ctx)
			return err
		case "ignore", "overrun":
			time.Sleep(time.Hour)
		}
		<-ctx.Done()
		fmt.Println("told")
		if work == "linger" {
			bufio.NewScanner(os.Stdin).Scan()
		}
		return ctx.Err()
	}

	var err error
	switch kind {
	case "lock":
		err = lock.Run(ctx, body)
	case "term":
		err = client.Election(name).Run(ctx, body)
	case "run":
		_, err = client.Job(name, leasehold.Every(time.Second), atMost).TryRun(ctx,
			func(ctx context.Context, run *leasehold.JobRun) error { return body(ctx, run.Hold) })
	case "permit":
		var callers sync.WaitGroup
		for range 3 {
			callers.Add(1)
			go func() {
				defer callers.Done()
				for range 10 {
					_ = client.Semaphore(name, 1).Run(ctx, body)
				}
			}()
		}
		callers.Wait()
	}
	if work == "return" {
		log.Print(err)
		<-ctx.Done()
	} else if err != nil {
		log.Fatal(err)
	}
}

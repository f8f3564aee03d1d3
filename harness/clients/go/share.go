package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"leasehold.dev/leasehold"
)

// share competes for a lock and a job until SIGTERM, and prints what it gets.
func share(client *leasehold.Client) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	output := log.New(os.Stdout, "", 0)
	var loops sync.WaitGroup
	repeat := func(pause time.Duration, step func() error) {
		defer loops.Done()
		for ; ctx.Err() == nil; time.Sleep(pause) {
			if err := step(); err != nil && ctx.Err() == nil {
				log.Print(err)
				output.Printf(`{"at":%d,"event":"failed"}`, time.Now().UnixMilli())
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
	work := func(ctx context.Context, hold *leasehold.Hold) error {
		last := time.Now()
		output.Printf(`{"at":%d,"event":"holds","fence":"%s"}`, last.UnixMilli(), hold.Fence())
		for end := last.Add(time.Second); last.Before(end) && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			// The time is read first: a hold that is valid afterwards was valid then.
			if now := time.Now(); hold.Valid() {
				last = now
			}
		}
		output.Printf(`{"at":%d,"event":"held","fence":"%s"}`, last.UnixMilli(), hold.Fence())
		return nil
	}
	job := client.Job("shared-job", leasehold.Every(2*time.Second), 30*time.Second)
	loops.Add(2)
	go repeat(0, func() error { return client.Lock("shared").Run(ctx, work, leasehold.WithWait(time.Minute)) })
	go repeat(200*time.Millisecond, func() error {
		_, err := job.TryRun(ctx, func(_ context.Context, run *leasehold.JobRun) error {
			output.Printf(`{"at":%d,"event":"ran","tick":%d}`, time.Now().UnixMilli(), run.Tick.UnixMilli())
			return nil
		})
		return err
	})
	loops.Wait()
}

package leasehold_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"leasehold.dev/leasehold"
)

func TestStatusListsAFailedTick(t *testing.T) {
	if os.Getenv("LEASEHOLD_URL") == "" && os.Getenv("CI") == "" {
		t.Skip("needs a sidecar at LEASEHOLD_URL")
	}
	client, err := leasehold.New()
	check(t, err)
	name := fmt.Sprint("report-", time.Now().UnixNano())
	job := client.Job(name, leasehold.Cron("0 0 1 1 *"), 10*time.Minute)
	noPaper := errors.New("no paper")
	var tick time.Time
	_, err = job.TryRun(context.Background(), func(_ context.Context, run *leasehold.JobRun) error {
		tick = run.Tick
		return noPaper
	})
	wantError(t, err, noPaper)
	status, err := job.Status(context.Background())
	check(t, err)
	got := status.UnfinishedTicks
	if len(got) != 1 || !got[0].Tick.Equal(tick) || got[0].Outcome != "failed" {
		t.Fatalf("got %v, want the failed tick %v", got, tick)
	}
}

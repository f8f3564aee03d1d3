package leasehold_test

import (
	"context"
	"testing"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

func TestFakeChecksTheOptionsOfACronJob(t *testing.T) {
	run := func(option leasehold.JobOption) error {
		job := leaseholdtest.New().Client().Job("a", leasehold.Cron("0 1,23 * * MON-FRI"), time.Minute, option)
		_, err := job.TryRun(t.Context(), func(context.Context, *leasehold.JobRun) error { return nil })
		return err
	}
	check(t, run(leasehold.WithAtLeast(119*time.Minute)))
	wantError(t, run(leasehold.WithAtLeast(2*time.Hour)), leasehold.ErrInvalid)
	check(t, run(leasehold.WithTimeZone("Europe/Berlin")))
	wantError(t, run(leasehold.WithTimeZone("Europe/Munich")), leasehold.ErrInvalid)
	wantError(t, run(leasehold.WithTimeZone("Local")), leasehold.ErrInvalid)
	check(t, run(leasehold.WithTimeZone("UTC")))
	check(t, run(leasehold.WithTimeZone("GMT")))
	wantError(t, run(leasehold.WithTimeZone("CET")), leasehold.ErrInvalid)
	wantError(t, run(leasehold.WithTimeZone("EST")), leasehold.ErrInvalid)
}

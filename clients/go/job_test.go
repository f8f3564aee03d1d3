package leasehold_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

// wantRun checks the result of a call of TryRun, and that only an incomplete run is repeated.
func wantRun(t *testing.T, job *leasehold.Job, err, want error) {
	t.Helper()
	wantError(t, err, want)
	repeated, err := job.TryRun(t.Context(), func(context.Context, *leasehold.JobRun) error { return nil })
	if check(t, err); repeated != (want != nil) {
		t.Errorf("the tick was repeated: %t", repeated)
	}
}

func retriedJob(client *leasehold.Client) *leasehold.Job {
	return client.Job("a", leasehold.Every(time.Hour), time.Hour, leasehold.WithRetries(1))
}

func TestRunThatReturnsAfterACancellationIsIncompleteIfItCouldSeeIt(t *testing.T) {
	test := func(name string, want error, look func(context.Context, *leasehold.Hold)) {
		t.Run(name, func(t *testing.T) {
			withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				job := retriedJob(client)
				_, err := job.TryRun(ctx, func(ctx context.Context, run *leasehold.JobRun) error {
					cancel(errors.New("a shutdown"))
					look(ctx, run.Hold)
					return nil
				})
				wantRun(t, job, err, want)
			})
		})
	}
	for _, name := range []string{"Done", "Err", "derived", "Context"} {
		test(name, context.Canceled, looks[name])
	}
	test("Cause", context.Canceled, func(ctx context.Context, _ *leasehold.Hold) { _ = context.Cause(ctx) })
	test("no look", nil, func(context.Context, *leasehold.Hold) {})
	test("Valid", nil, looks["Valid"])
	test("WithoutCancel", nil, func(ctx context.Context, _ *leasehold.Hold) { _ = context.WithoutCancel(ctx).Err() })
	test("its own release", nil, func(ctx context.Context, run *leasehold.Hold) {
		<-ctx.Done()
		_ = run.Release()
	})
}

func TestRunThatWorksUntilItsDeadlineIsDone(t *testing.T) {
	withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		job := retriedJob(client)
		_, err := job.TryRun(ctx, func(ctx context.Context, _ *leasehold.JobRun) error {
			<-ctx.Done()
			return nil
		})
		wantRun(t, job, err, nil)
	})
}

func TestRunThatReturnsAfterTheResignationOfItsLeaderIsRepeatedInTheNextTerm(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		wantError(t, client.Election("leader").Run(t.Context(), func(ctx context.Context, _ *leasehold.Hold) error {
			_, err := retriedJob(client).TryRun(ctx, func(ctx context.Context, run *leasehold.JobRun) error {
				if run.TryNumber == 2 {
					return errWork
				}
				fake.RequestRelease("leader", "")
				<-ctx.Done()
				return nil
			})
			return err
		}), errWork)
	})
}

func TestStopsAllowFiveMoreTriesOfAJobWithRetries(t *testing.T) {
	test := func(retries int, isCancelled bool, want int) {
		withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
			job, tries := client.Job("a", leasehold.Every(time.Hour), time.Hour, leasehold.WithRetries(retries)), 0
			for range 10 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_, _ = job.TryRun(ctx, func(ctx context.Context, _ *leasehold.JobRun) error {
					if tries++; isCancelled {
						cancel()
					}
					<-ctx.Done()
					return ctx.Err()
				})
				cancel()
			}
			if tries != want {
				t.Errorf("%d retries, cancelled: %t: got %d tries, want %d", retries, isCancelled, tries, want)
			}
		})
	}
	test(1, true, 7)
	test(0, true, 1)
	test(1, false, 2)
}

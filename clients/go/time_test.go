// These tests run in virtual time.

package leasehold_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

var quiet = leasehold.WithLogger(slog.New(slog.DiscardHandler))

func withFake(t *testing.T, test func(*testing.T, *leaseholdtest.Fake, *leasehold.Client)) {
	synctest.Test(t, func(t *testing.T) {
		fake := leaseholdtest.New()
		test(t, fake, fake.Client(quiet))
	})
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

// grantFor returns a response that promises the hold for this many seconds.
func grantFor(request *http.Request, seconds int) *http.Response {
	body := fmt.Sprintf(`{"id":%q,"fence":"1","heldFor":%d}`, request.URL.Query().Get("id"), seconds)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}
}

func TestCancelledContextKeepsTheLockUntilRelease(t *testing.T) {
	withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		hold, err := client.Lock("a").Acquire(ctx)
		check(t, err)
		cancel()
		wantError(t, hold.Context().Err(), context.Canceled)
		_, err = client.Lock("a").Acquire(t.Context(), leasehold.WithWait(10*time.Minute))
		wantError(t, err, leasehold.ErrTimeout)
		check(t, hold.Release())
	})
}

func TestHoldSurvivesAShortOutage(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		fake.SetUnavailable(true)
		time.Sleep(29 * time.Second)
		fake.SetUnavailable(false)
		time.Sleep(time.Minute)
		check(t, hold.Release())
	})
}

func TestTheEndOfTheRenewalGoroutineEndsTheHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exiting := make(chan struct{})
		client, err := leasehold.New(quiet, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet {
				close(exiting)
				runtime.Goexit()
			}
			return grantFor(r, 12), nil
		})))
		check(t, err)
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		<-exiting
		synctest.Wait()
		wantError(t, context.Cause(hold.Context()), leasehold.ErrLost)
		wantError(t, hold.Release(), leasehold.ErrLost)
	})
}

func TestDeadlineCountsFromTheRequestAndALateRenewalDoesNotExtendIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// This transport ignores timeouts, like a process that is paused while it reads.
		delays := map[string]time.Duration{"POST": 4 * time.Second, "GET": time.Second, "PUT": time.Minute}
		client, err := leasehold.New(leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			time.Sleep(delays[r.Method])
			if r.Method == http.MethodPut {
				return grantFor(r, 3600), nil
			}
			return grantFor(r, 12), nil
		})))
		check(t, err)
		start := time.Now()
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		<-hold.Context().Done()
		if elapsed := time.Since(start); elapsed != 12*time.Second {
			t.Errorf("the context ended after %s, want 12s", elapsed)
		}
		time.Sleep(2 * time.Minute)
		if hold.Valid() {
			t.Error("the late renewal revived the hold")
		}
		wantError(t, hold.Release(), leasehold.ErrLost)
	})
}

func TestForeverOutlastsTheLongestWaitOfTheSidecar(t *testing.T) {
	withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
		const day = 24 * time.Hour
		lock := client.Lock("a", leasehold.WithHold(20*day), leasehold.WithWait(leasehold.Forever))
		first, err := lock.Acquire(t.Context())
		check(t, err)
		time.AfterFunc(60*day, func() { _ = first.Release() })
		check(t, lock.Run(t.Context(), nothing))
	})
}

func TestDeadlineDuringAnOutageReportsBothCauses(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		fake.SetUnavailable(true)
		ctx, cancel := context.WithTimeout(t.Context(), 1100*time.Millisecond)
		defer cancel()
		_, err := client.Lock("a").Acquire(ctx)
		wantError(t, err, context.DeadlineExceeded)
		wantError(t, err, leasehold.ErrUnavailable)
	})
}

func TestLockDelayHoldsBackTheNextHolderAfterALoss(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		lock := client.Lock("a", leasehold.WithLockDelay(20*time.Second))
		hold, err := lock.Acquire(t.Context())
		check(t, err)
		start := time.Now()
		fake.Lose("a")
		wantError(t, hold.Release(), leasehold.ErrLost)
		check(t, lock.Run(t.Context(), nothing))
		if elapsed := time.Since(start); elapsed != 20*time.Second {
			t.Errorf("the next holder started after %s, want 20s", elapsed)
		}
	})
}

func TestElectionCampaignsAgainAfterALossAndAResignation(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		errDone := errors.New("done")
		terms := 0
		err := client.Election("a").Run(t.Context(), func(ctx context.Context, hold *leasehold.Hold) error {
			switch terms++; terms {
			case 1:
				fake.Lose("a")
				wantError(t, context.Cause(ctx), leasehold.ErrLost)
			case 2:
				fake.RequestRelease("a", "an update")
				<-ctx.Done()
				wantError(t, context.Cause(ctx), leasehold.ErrResignRequested)
				if time.Sleep(5 * time.Minute); !hold.Valid() {
					t.Error("the leadership was not renewed while the leader was stopping")
				}
			default:
				return errDone
			}
			return ctx.Err()
		})
		wantError(t, err, errDone)
	})
}

func TestPanicReleasesTheRunAsFailed(t *testing.T) {
	withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
		job := client.Job("a", leasehold.Every(time.Hour), time.Minute, leasehold.WithRetries(5))
		func() {
			defer func() { _ = recover() }()
			_, _ = job.TryRun(t.Context(), func(context.Context, *leasehold.JobRun) error { panic("boom") })
			t.Error("the panic was swallowed")
		}()
		var tries []int
		for range 2 {
			_, err := job.TryRun(t.Context(), func(_ context.Context, run *leasehold.JobRun) error {
				tries = append(tries, run.TryNumber)
				return nil
			})
			check(t, err)
		}
		if len(tries) != 1 || tries[0] != 2 {
			t.Errorf("got the tries %v, want only the second", tries)
		}
	})
}

type panickingWriter struct{ writes int }

func (w *panickingWriter) Write([]byte) (int, error) {
	w.writes++
	panic("the log is broken")
}

func TestLoggerThatPanicsFailsNoCallAndSkipsNoRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log panickingWriter
		released := false
		logger := leasehold.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))
		client, err := leasehold.New(logger, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete {
				released = true
			} else if r.Method != http.MethodPost {
				return nil, io.EOF
			}
			return grantFor(r, 10), nil
		})))
		check(t, err)
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		<-hold.Context().Done()
		wantError(t, hold.Release(), leasehold.ErrLost)
		if !released || log.writes != 1 {
			t.Errorf("released: %t after %d warnings, want that of the loss", released, log.writes)
		}
	})
}

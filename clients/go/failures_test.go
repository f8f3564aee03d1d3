package leasehold_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

func rejection(status int) *http.Response {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(`{"code":"X","message":"the cause"}`))}
}

func TestLossStopsTheWorkOfEveryKindOfHold(t *testing.T) {
	ctx := context.Background()
	for name, enter := range map[string]func(*leasehold.Client, work) error{
		"Lock":      func(c *leasehold.Client, w work) error { return c.Lock("a").Run(ctx, w) },
		"ReadLock":  func(c *leasehold.Client, w work) error { return c.ReadLock("a").Run(ctx, w) },
		"Semaphore": func(c *leasehold.Client, w work) error { return c.Semaphore("a", 2).Run(ctx, w) },
		"Server":    func(c *leasehold.Client, w work) error { return c.Server("s").Lock("a").Run(ctx, w) },
		"RunOnce":   func(c *leasehold.Client, w work) error { return c.Election("a").RunOnce(ctx, w) },
		"Acquire": func(c *leasehold.Client, w work) error {
			hold, _ := c.Lock("a").Acquire(ctx)
			return errors.Join(w(hold.Context(), hold), hold.Release())
		},
		"TryAcquire": func(c *leasehold.Client, w work) error {
			hold, _, _ := c.Lock("a").TryAcquire(ctx)
			return errors.Join(w(hold.Context(), hold), hold.Release())
		},
		"TryRun": func(c *leasehold.Client, w work) error {
			job := c.Job("a", leasehold.Every(time.Hour), time.Hour)
			_, err := job.TryRun(ctx, func(ctx context.Context, run *leasehold.JobRun) error { return w(ctx, run.Hold) })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, outage := range []bool{false, true} {
				withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
					wantError(t, enter(client, func(ctx context.Context, _ *leasehold.Hold) error {
						fake.SetUnavailable(outage)
						fake.Lose("a")
						<-ctx.Done()
						wantError(t, context.Cause(ctx), leasehold.ErrLost)
						return nil
					}), leasehold.ErrLost)
				})
			}
		})
	}
}

func TestLossLogsItsCause(t *testing.T) {
	for status, want := range map[int]string{200: "sidecar's log", 403: "the cause", 410: "the cause"} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			logger := leasehold.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))
			client, _ := leasehold.New(logger, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
				time.Sleep(time.Second)
				if r.Method != http.MethodPut {
					return grantFor(r, 12), nil
				} else if status == http.StatusOK {
					return grantFor(r, 0), nil
				}
				return rejection(status), nil
			})))
			hold, err := client.Lock("a").Acquire(t.Context())
			check(t, err)
			time.Sleep(time.Minute)
			if err := hold.Release(); err != leasehold.ErrLost || !strings.Contains(log.String(), want) {
				t.Errorf("status %d: got %v and the log %q", status, err, log.String())
			}
		})
	}
}

func TestElectionOutlastsTemporaryRejections(t *testing.T) {
	for status, want := range map[int]error{403: errWork, 429: errWork, 500: errWork, 400: leasehold.ErrInvalid, 409: leasehold.ErrConflict} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			client, _ := leasehold.New(quiet, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
				if time.Since(start) < time.Minute {
					return rejection(status), nil
				}
				return grantFor(r, 12), nil
			})))
			wantError(t, client.Election("a").Run(t.Context(), failing), want)
		})
	}
}

func TestFirstCallOutlastsATakeoverWithALongTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takeover := time.After(10 * time.Minute)
		client, _ := leasehold.New(leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				select {
				case <-takeover:
				case <-r.Context().Done():
					return nil, r.Context().Err()
				}
			}
			response := grantFor(r, 3600)
			response.Header = http.Header{"Leasehold-Ttl": {"300"}}
			return response, nil
		})))
		check(t, client.Lock("a").Run(t.Context(), nothing, leasehold.WithWait(0)))
	})
}

func TestHolderGetsFurtherSharedHoldsButNeverWaitsForItself(t *testing.T) {
	withFake(t, func(t *testing.T, _ *leaseholdtest.Fake, client *leasehold.Client) {
		permit := client.Semaphore("a", 2)
		for shared, blocked := range map[*leasehold.Locker]*leasehold.Locker{permit: permit, client.ReadLock("b"): client.Lock("b")} {
			first, err := shared.Acquire(t.Context())
			check(t, err)
			defer first.Release()
			second, err := shared.Acquire(first.Context())
			check(t, err)
			start := time.Now()
			wantError(t, blocked.Run(second.Context(), nothing), leasehold.ErrReentrant)
			if _, ok, err := blocked.TryAcquire(second.Context()); ok || err != nil || time.Since(start) > 0 {
				t.Errorf("TryAcquire returned %v, %v after %s", ok, err, time.Since(start))
			}
			time.AfterFunc(time.Second, func() { _ = second.Release() })
			check(t, shared.Run(t.Context(), nothing))
			check(t, second.Release())
		}
	})
}

func TestFakeLimitsHoldersAndWaitersLikeOneSidecar(t *testing.T) {
	withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
		for range 1000 {
			hold, err := client.ReadLock("a").Acquire(t.Context())
			check(t, err)
			defer hold.Release()
		}
		wantError(t, client.Lock("b").Run(t.Context(), nothing), &leasehold.Error{Status: http.StatusTooManyRequests})
		fake.Lose("a")
		check(t, client.Lock("b").Run(t.Context(), nothing))
	})
}

func TestHoldSurvivesASlowSidecar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"GET": 100 * time.Millisecond, "PUT": 4200 * time.Millisecond}
		client, _ := leasehold.New(leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			select {
			case <-time.After(delays[r.Method]):
				return grantFor(r, 12), nil
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		})))
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		time.Sleep(time.Minute)
		check(t, hold.Release())
	})
}

func TestHoldSurvivesARenewalThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var renewals atomic.Int32
		client, _ := leasehold.New(leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == "GET" {
				time.Sleep(100 * time.Millisecond)
			}
			if r.Method == "PUT" && renewals.Add(1) == 1 {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			// The shortest validity that a healthy sidecar with the default TTL grants.
			return grantFor(r, 7), nil
		})))
		hold, err := client.Lock("a").Acquire(t.Context())
		check(t, err)
		time.Sleep(time.Minute)
		check(t, hold.Release())
		time.Sleep(time.Second) // Lets the last poll end.
	})
}

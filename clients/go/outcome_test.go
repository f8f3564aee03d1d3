package leasehold_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

func TestReleaseReportsHowTheWorkEnded(t *testing.T) {
	ctx := context.Background()
	type entry = func(*leasehold.Client, work) error
	lock := func(c *leasehold.Client, w work) error { return c.Lock("a").Run(ctx, w) }
	permit := func(c *leasehold.Client, w work) error { return c.Semaphore("a", 2).Run(ctx, w) }
	runOnce := func(c *leasehold.Client, w work) error { return c.Election("a").RunOnce(ctx, w) }
	run := func(c *leasehold.Client, w work) error { return c.Election("a").Run(ctx, w) }
	job := func(c *leasehold.Client, w work) error {
		_, err := c.Job("a", leasehold.Every(time.Hour), time.Hour).TryRun(ctx,
			func(ctx context.Context, run *leasehold.JobRun) error { return w(ctx, run.Hold) })
		return err
	}
	test := func(name string, enter entry, w work, want string) {
		synctest.Test(t, func(t *testing.T) {
			var got string
			client, _ := leasehold.New(quiet, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
				switch r.Method {
				case http.MethodDelete:
					got = r.Header.Get("Leasehold-Outcome")
				case http.MethodGet:
					if name == "Run" {
						return nil, io.EOF
					}
					return rejection(http.StatusGone), nil
				}
				return grantFor(r, 12), nil
			})))
			defer func() {
				if _ = recover(); got != want {
					t.Errorf("%s: got the outcome %q, want %q", name, got, want)
				}
			}()
			_ = enter(client, w)
		})
	}
	for name, enter := range map[string]entry{"lock": lock, "permit": permit, "RunOnce": runOnce, "job": job} {
		test(name, enter, nothing, "done")
		test(name, enter, failing, "failed")
		test(name, enter, func(context.Context, *leasehold.Hold) error { panic("boom") }, "failed")
		test(name, enter, func(ctx context.Context, _ *leasehold.Hold) error { <-ctx.Done(); return nil }, "interrupted")
		test(name, enter, func(context.Context, *leasehold.Hold) error { return leasehold.ErrLeaderReturned }, "failed")
	}
	test("Run", run, nothing, "abandoned")
	test("Run", run, failing, "failed")
	// The renewals are no look.
	test("Run", run, func(context.Context, *leasehold.Hold) error { time.Sleep(time.Minute); return nil }, "abandoned")
	for _, look := range looks {
		test("Run", run, func(ctx context.Context, term *leasehold.Hold) error { look(ctx, term); return nil }, "failed")
	}
}

func TestLockThatFailsIsInterruptedOnlyIfAnEnclosingHoldStopsIt(t *testing.T) {
	test := func(isTerm bool, stop func(*leaseholdtest.Fake, func()), want string) {
		withFake(t, func(t *testing.T, fake *leaseholdtest.Fake, client *leasehold.Client) {
			var got string
			inner, _ := leasehold.New(leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
				got = r.Header.Get("Leasehold-Outcome")
				return grantFor(r, 12), nil
			})))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			outer := func(ctx context.Context, _ *leasehold.Hold) error {
				return inner.Lock("inner").Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error {
					stop(fake, cancel)
					synctest.Wait()
					return errWork
				})
			}
			if isTerm {
				wantError(t, client.Election("a").RunOnce(ctx, outer), errWork)
			} else {
				wantError(t, client.Lock("a").Run(ctx, outer), errWork)
			}
			if got != want {
				t.Errorf("in a term: %t; got the outcome %q, want %q", isTerm, got, want)
			}
		})
	}
	for isTerm, afterRequest := range map[bool]string{true: "interrupted", false: "failed"} {
		test(isTerm, func(*leaseholdtest.Fake, func()) {}, "failed")
		test(isTerm, func(fake *leaseholdtest.Fake, _ func()) { fake.Lose("a") }, "interrupted")
		test(isTerm, func(fake *leaseholdtest.Fake, _ func()) { fake.RequestRelease("a", "") }, afterRequest)
		test(isTerm, func(_ *leaseholdtest.Fake, cancel func()) { cancel() }, afterRequest)
	}
}

func TestOutageOfTheAPIServerIsReportedWithoutASecondAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := leasehold.New(quiet, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				time.Sleep(30 * time.Second)
			}
			return rejection(http.StatusServiceUnavailable), nil
		})))
		start := time.Now()
		err := client.Lock("a").Run(t.Context(), nothing)
		if wantError(t, err, leasehold.ErrUnavailable); !strings.Contains(err.Error(), "the cause") {
			t.Errorf("got %v", err)
		}
		wantElapsed(t, start, 30*time.Second)
	})
}

func TestTimeoutOfARequestNamesTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := leasehold.New(quiet, leasehold.WithTransport(transportFunc(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})))
		_, err := client.Lock("a").Status(t.Context())
		if wantError(t, err, leasehold.ErrUnavailable); !strings.Contains(err.Error(), "API server") {
			t.Errorf("got %v", err)
		}
	})
}

package leasehold_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"leasehold.dev/leasehold"
	"leasehold.dev/leasehold/leaseholdtest"
)

// Programs in Go's idioms deposit into an account, with a fault at each of their steps.
// No update may be lost, no loss may go unreported, and the lock must end up free.

var errBranch = errors.New("the other branch has failed")

// account pauses a deposit at one step, until the test has caused its fault.
type account struct {
	step            string
	paused          chan context.Context
	resumed, ended  chan struct{}
	fault           chan func() error // What the program's own goroutine does during the pause.
	mu              sync.Mutex
	balance, writes int
}

func (a *account) deposit(ctx context.Context) error {
	defer close(a.ended)
	reach := func(step string) {
		if step == a.step {
			a.paused <- ctx
			<-a.resumed
		}
	}
	reach("before the read")
	value := a.add(0)
	reach("before the write")
	if err := ctx.Err(); err != nil {
		return err
	}
	a.mu.Lock()
	a.balance, a.writes = value+1, a.writes+1
	a.mu.Unlock()
	reach("after the write")
	return nil
}

func (a *account) add(amount int) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.balance += amount
	return a.balance
}

// fork deposits on another goroutine, which it leaves running if its own branch fails.
func (a *account) fork(ctx context.Context) error {
	result := make(chan error, 1)
	go func() { result <- a.deposit(ctx) }()
	select {
	case err := <-result:
		return err
	case fail := <-a.fault:
		return fail()
	}
}

type program struct {
	forks bool
	run   func(context.Context, *leasehold.Client, string, *account) error
}

func withRun(work func(*account, context.Context) error) func(context.Context, *leasehold.Client, string, *account) error {
	return func(ctx context.Context, c *leasehold.Client, name string, a *account) error {
		return c.Lock(name).Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error { return work(a, ctx) })
	}
}

func withDefer(work func(*account, context.Context) error) func(context.Context, *leasehold.Client, string, *account) error {
	return func(ctx context.Context, c *leasehold.Client, name string, a *account) (err error) {
		hold, err := c.Lock(name).Acquire(ctx)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, hold.Release()) }()
		return work(a, hold.Context())
	}
}

var programs = map[string]program{
	"Run":                    {false, withRun((*account).deposit)},
	"defer":                  {false, withDefer((*account).deposit)},
	"a goroutine in Run":     {true, withRun((*account).fork)},
	"a goroutine with defer": {true, withDefer((*account).fork)},
	"a goroutine under an inner lock": {true, func(ctx context.Context, c *leasehold.Client, name string, a *account) error {
		return c.Lock(name).Run(ctx, func(ctx context.Context, _ *leasehold.Hold) error {
			return withRun((*account).fork)(ctx, c, name+"-inner", a)
		})
	}},
	"a hold that another goroutine releases": {false, func(ctx context.Context, c *leasehold.Client, name string, a *account) error {
		hold, err := c.Lock(name).Acquire(ctx)
		if err != nil {
			return err
		}
		result := make(chan error)
		go func() { result <- errors.Join(a.deposit(hold.Context()), hold.Release()) }()
		return <-result
	}},
}

var branchFaults = map[string]func() error{
	"error":  func() error { return errBranch },
	"panic":  func() error { panic(errBranch) },
	"Goexit": func() error { runtime.Goexit(); return nil },
}

// backend returns a client, and a function that releases a lock of that client by force.
type backend func(*testing.T, ...leasehold.Option) (*leasehold.Client, func(name string))

var backends = map[string]backend{
	"fake": func(_ *testing.T, options ...leasehold.Option) (*leasehold.Client, func(string)) {
		fake := leaseholdtest.New()
		return fake.Client(options...), func(name string) { fake.Lose(name) }
	},
	"real": func(t *testing.T, options ...leasehold.Option) (*leasehold.Client, func(string)) {
		url := os.Getenv("LEASEHOLD_URL")
		if url == "" && os.Getenv("CI") == "" {
			t.Skip("needs a sidecar at LEASEHOLD_URL")
		}
		recorder := &idRecorder{}
		t.Cleanup(recorder.transport.CloseIdleConnections)
		client, err := leasehold.New(append(options, leasehold.WithURL(url), leasehold.WithTransport(recorder))...)
		check(t, err)
		return client, func(name string) {
			id, _ := recorder.ids.Load("/locks/" + name)
			request, _ := http.NewRequest(http.MethodDelete, fmt.Sprint(url, "/locks/", name, "/", id), nil)
			response, err := recorder.RoundTrip(request)
			check(t, err)
			check(t, response.Body.Close())
		}
	},
}

type idRecorder struct {
	transport http.Transport
	ids       sync.Map // The first id, by path.
}

func (r *idRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	r.ids.LoadOrStore(request.URL.Path, request.URL.Query().Get("id"))
	return r.transport.RoundTrip(request)
}

func TestNoUpdateIsLostAndNoLossIsSilent(t *testing.T) {
	for backendName, start := range backends {
		for title, program := range programs {
			for _, fault := range []string{"none", "released by force", "cancelled", "error", "panic", "Goexit"} {
				if branchFaults[fault] != nil && !program.forks {
					continue
				}
				for _, step := range []string{"before the read", "before the write", "after the write"} {
					t.Run(strings.Join([]string{backendName, title, fault, step}, "/"), func(t *testing.T) {
						checkAccount(t, start, program, fault, step)
					})
				}
			}
		}
	}
}

func checkAccount(t *testing.T, start backend, program program, fault, step string) {
	var log strings.Builder
	client, releaseByForce := start(t, leasehold.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	name := "go-" + rand.Text()
	a := &account{
		step: step, paused: make(chan context.Context), fault: make(chan func() error),
		resumed: make(chan struct{}), ended: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	outcome := make(chan error, 1)
	go func() {
		err := errBranch
		defer func() { _ = recover(); outcome <- err }()
		err = program.run(ctx, client, name, a)
	}()

	var work context.Context
	select {
	case work = <-a.paused:
	case err := <-outcome:
		t.Fatal(err)
	}
	var want error
	resume := sync.OnceFunc(func() { close(a.resumed) })
	switch fault {
	case "none":
		resume()
	case "cancelled":
		if cancel(); step != "after the write" {
			want = context.Canceled
		}
		resume()
	case "released by force":
		want = leasehold.ErrLost
		releaseByForce(name)
		<-work.Done()
	default:
		want = errBranch
		a.fault <- branchFaults[fault]
	}
	rival := func(context.Context, *leasehold.Hold) error { a.add(100); return nil }
	check(t, client.Lock(name).Run(t.Context(), rival, leasehold.WithWait(leasehold.Forever)))
	resume()
	<-a.ended
	wantError(t, <-outcome, want)

	if balance := a.add(0); balance != 100+a.writes {
		t.Errorf("the balance is %d after %d deposits and the rival's 100", balance, a.writes)
	}
	if logged := strings.Contains(log.String(), "lost /locks/"+name); logged != (want == leasehold.ErrLost) {
		t.Errorf("got the log %q", log.String())
	}
	if status, err := client.Lock(name).Status(t.Context()); err != nil || status.Held {
		t.Errorf("got the status %+v, %v", status, err)
	}
}

func TestDurationWithoutAUnitIsRejectedExceptForAWait(t *testing.T) {
	lock := func(option func(time.Duration) leasehold.LockOption) func(*leasehold.Client, string, time.Duration) error {
		return func(c *leasehold.Client, name string, d time.Duration) error {
			return c.Lock(name).Run(context.Background(), nothing, option(d))
		}
	}
	job := func(c *leasehold.Client, name string, every, atMost, atLeast time.Duration) error {
		_, err := c.Job(name, leasehold.Every(every), atMost, leasehold.WithAtLeast(atLeast)).
			TryRun(context.Background(), func(context.Context, *leasehold.JobRun) error { return nil })
		return err
	}
	for _, row := range []struct {
		option string
		want   error
		use    func(*leasehold.Client, string, time.Duration) error
	}{
		{"wait", nil, lock(leasehold.WithWait)},
		{"lockDelay", leasehold.ErrInvalid, lock(leasehold.WithLockDelay)},
		{"hold", leasehold.ErrInvalid, lock(leasehold.WithHold)},
		{"atMost", leasehold.ErrInvalid, lock(leasehold.WithAtMost)},
		{"every", leasehold.ErrInvalid, func(c *leasehold.Client, n string, d time.Duration) error { return job(c, n, d, time.Hour, 0) }},
		{"atMost", leasehold.ErrInvalid, func(c *leasehold.Client, n string, d time.Duration) error { return job(c, n, time.Hour, d, 0) }},
		{"atLeast", leasehold.ErrInvalid, func(c *leasehold.Client, n string, d time.Duration) error { return job(c, n, time.Hour, time.Hour, d) }},
	} {
		for backendName, start := range backends {
			t.Run(backendName+"/"+row.option, func(t *testing.T) {
				client, _ := start(t)
				check(t, row.use(client, "go-"+rand.Text(), 5*time.Minute))
				wantError(t, row.use(client, "go-"+rand.Text(), 300_000), row.want)
				err := row.use(client, "go-"+rand.Text(), 300)
				wantError(t, err, row.want)
				if err != nil && !strings.Contains(err.Error(), row.option+" is 300ns") {
					t.Errorf("the error %q does not name the option", err)
				}
			})
		}
	}
}

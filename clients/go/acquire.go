package leasehold

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"time"
)

// Forever is a wait that only the context ends.
const Forever time.Duration = math.MaxInt64

const (
	// The sidecar rejects longer durations, so a longer wait takes several requests.
	maxWait = 24 * 24 * time.Hour
	// How much later than its wait a response may arrive.
	responseGrace = 5 * time.Second
	// How long an acquisition that has failed may take to withdraw its request.
	withdrawTimeout = 2 * time.Second
	// Shorter than the time for which the sidecar keeps the place of a disconnected waiter.
	probeTimeout = 2 * time.Second
	// How much longer than two TTLs a request that does not wait may take.
	takeoverGrace = 15 * time.Second
)

// claim describes a request for a lock, a leadership or a run of a job.
type claim struct {
	path  string
	query url.Values
	wait  time.Duration
	// The options that are durations, by their names in the query.
	durations map[string]time.Duration
	// A request that does not wait can take this long if the holder seems dead.
	lockDelay time.Duration
	// A job takes no wait, and records an outcome when it is released.
	isJob  bool
	isTerm bool
}

func (c *claim) setDuration(option string, d time.Duration) {
	c.query.Set(option, milliseconds(d))
	if c.durations == nil {
		c.durations = map[string]time.Duration{}
	}
	c.durations[option] = d
}

func (c claim) isShared() bool { return c.query.Get("mode") == "read" || c.query.Has("permits") }

// grant is the sidecar's response to an acquisition, a renewal or a poll.
type grant struct {
	ID               string
	Fence            Fence
	HeldFor, Waited  float64 // In seconds.
	ReleaseRequested *string
	Tick             time.Time
	TryNumber        int
}

// deadline counts from before the request, so a delayed response cannot extend it.
func (g grant) deadline(sentAt time.Time) time.Time {
	return sentAt.Add(time.Duration((g.Waited + g.HeldFor) * float64(time.Second)))
}

// holdKey finds the hold of a lock in the contexts that derive from it.
type holdKey struct {
	sender *sender
	url    string
}

func (c *Client) acquire(ctx context.Context, claim claim) (*Hold, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	key := holdKey{c.sender, c.url + claim.path}
	outer, ok := ctx.Value(key).(*Hold)
	isNested := ok && outer.valid()
	if isNested {
		if !claim.isShared() || !outer.claim.isShared() {
			return nil, reentrant(claim.path)
		}
		// A further permit or read lock must not wait: it could wait for the caller's own hold.
		claim.wait = 0
	}
	if c.hold != nil && !claim.query.Has("hold") {
		claim.setDuration("hold", *c.hold)
	}
	// A constant such as 30 is 30 nanoseconds. A wait is exempt: the rest of a deadline can be that short.
	for option, d := range claim.durations {
		if d != 0 && d.Abs() < time.Millisecond {
			return nil, invalid(fmt.Sprintf("%s is %s: multiply it by a unit, such as time.Second", option, d))
		}
	}
	id := randomID()
	claim.query.Set("id", id)
	path := claim.path + "/" + id

	granted, sentAt, mayHold, err := c.request(ctx, claim)
	if err != nil {
		if mayHold {
			// If this fails, too, the hold expires because nobody renews it.
			withdrawal := path + claim.releaseQuery(err)
			_ = c.send(context.WithoutCancel(ctx), http.MethodDelete, withdrawal, withdrawTimeout, nil)
		}
		if isNested && errors.Is(err, ErrTimeout) {
			return nil, reentrant(claim.path)
		}
		return nil, err
	}
	hold := &Hold{client: c, claim: claim, path: path, granted: granted}
	hold.enclosingTerm, _ = ctx.Value(termKey{}).(*Hold)
	if claim.isTerm {
		ctx = context.WithValue(ctx, termKey{}, hold)
	}
	hold.start(context.WithValue(ctx, key, hold), granted.deadline(sentAt))
	if observer, ok := c.sender.RoundTripper.(holdObserver); ok {
		observer.ObserveHold(id, func() { _ = hold.poll(0, responseGrace) })
	}
	return hold, nil
}

func randomID() string {
	var random [16]byte
	rand.Read(random[:])
	return hex.EncodeToString(random[:])
}

// tryTimeout limits a request that does not wait. The sidecar needs a TTL to find
// out that a holder is dead; the second TTL is a margin.
func (c *Client) tryTimeout() time.Duration {
	return max(requestTimeout, 2*time.Duration(c.ttl.Load())+takeoverGrace)
}

// holdObserver is implemented by the fake in leaseholdtest. The fake calls refresh
// when it changes a hold, so that a test sees the change without waiting.
type holdObserver interface {
	ObserveHold(id string, refresh func())
}

// request sends the POST until there is a definite response or the wait is over.
// The id makes it idempotent. mayHold reports whether any attempt may have been granted.
func (c *Client) request(ctx context.Context, claim claim) (granted grant, sentAt time.Time, mayHold bool, err error) {
	deadline := time.Now().Add(max(claim.wait, 0))
	for attempt := 1; ; attempt++ {
		processID := ""
		if c.process != nil && !claim.query.Has("hold") {
			processID = c.process.id(ctx)
		}
		if attempt == 2 && c.ttl.Load() == 0 {
			// The first attempt may have timed out because the TTL is long. Every response states the TTL.
			_ = c.send(ctx, http.MethodGet, "/healthz", probeTimeout, nil)
		}
		wait := min(max(time.Until(deadline), 0), maxWait).Round(time.Millisecond)
		timeout := wait + responseGrace
		if wait == 0 {
			timeout = c.tryTimeout() + claim.lockDelay
		}
		if !claim.isJob {
			claim.query.Set("wait", milliseconds(wait))
		}
		sentAt = time.Now()
		post := call{method: http.MethodPost, path: claim.path + "?" + claim.query.Encode(), processID: processID}
		err = c.sendVia(ctx, c.sender, post, timeout, &granted)
		if rejection, ok := errors.AsType[*Error](err); !ok || rejection.Status >= http.StatusInternalServerError {
			mayHold = true
		}
		// Even a request that does not wait is repeated once, in case its response was lost.
		// An outage that the sidecar reports is a response, and a repetition would only delay it.
		isOutage := errors.Is(err, ErrUnavailable) && hasResponded(err)
		isLast := (attempt > 1 || isOutage) && !time.Now().Before(deadline)
		switch {
		case err == nil && granted.ID != claim.query.Get("id"):
			err = c.unexpectedResponse(http.StatusBadGateway, []byte("200 without the id of the request"))
		case err == nil && isPast(granted.deadline(sentAt)):
			// The response was delayed, or this process was paused. A repeated request renews the hold.
			if !isLast {
				continue
			}
			err = ErrLost
		case errors.Is(err, ErrTimeout) && wait == maxWait:
			continue
		}
		if isLast || !errors.Is(err, ErrUnavailable) {
			return granted, sentAt, mayHold, err
		}
		if attempt == 2 {
			c.warn("still waiting for "+claim.path, err)
		}
		sleep(ctx, min(retryInterval, time.Until(deadline)))
		if ctx.Err() != nil {
			return granted, sentAt, mayHold, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// releaseQuery returns the query of the DELETE for work that ended with this error.
func (c claim) releaseQuery(err error) string {
	if !c.isJob || err == nil {
		return ""
	}
	return "?" + url.Values{"outcome": {"failed"}, "error": {failureOf(err)}}.Encode()
}

// failureOf names the type of an error. Everybody who can read Leases sees the
// failure of a job, and the text of an error can quote secrets.
func failureOf(err error) string {
	if err == context.Canceled {
		return "context.Canceled"
	}
	if err == ErrLost || err == errPanicked {
		return err.Error()
	}
	name := fmt.Sprintf("%T", err)
	// The type of a fmt.Errorf with %w says nothing about the cause.
	if name == "*fmt.wrapError" && errors.Unwrap(err) != nil {
		return failureOf(errors.Unwrap(err))
	}
	return fmt.Sprintf("%.512s", name)
}

// isPast checks both clocks: the monotonic clock can stop while the machine is
// suspended, and the wall clock can be set back.
func isPast(deadline time.Time) bool {
	now := time.Now()
	return !now.Before(deadline) || !now.Round(0).Before(deadline.Round(0))
}

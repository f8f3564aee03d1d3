package leasehold

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

const defaultWait = 30 * time.Second

// Locker is a lock, the read side of a lock, or a semaphore. It has no state, and is
// safe for concurrent use: goroutines compete for it like processes do.
type Locker struct {
	client  *Client
	name    string
	options []LockOption
}

// A LockOption configures how a [Locker] is acquired. The options of a call
// override those of the Locker.
type LockOption func(*claim) error

// WithWait limits how long Acquire and Run wait. The default is 30 seconds; see
// also [Forever]. Unlike a deadline of the context, it does not limit the work.
func WithWait(wait time.Duration) LockOption {
	return func(c *claim) error {
		c.wait = wait
		return nil
	}
}

// WithAtMost limits how long the lock is held. After that, the hold is lost.
func WithAtMost(limit time.Duration) LockOption { return withDuration("atMost", limit) }

// WithHold sets how long the sidecar keeps the lock if this process stops renewing
// it. The default is 30 seconds, and the minimum 1 second.
//
// Without this option, the sidecar also releases the lock as soon as this process
// ends. With it, subprocesses have time to stop.
func WithHold(hold time.Duration) LockOption { return withDuration("hold", hold) }

// WithLockDelay keeps the lock taken for this long after its holder has died, so
// that the holder's pending requests can end. It adds to the sidecar's crash delay,
// and is whole seconds, up to an hour. Lock servers do not support it.
func WithLockDelay(delay time.Duration) LockOption {
	return func(c *claim) error {
		c.lockDelay = min(max(delay, 0), time.Hour)
		c.setDuration("lockDelay", delay)
		return nil
	}
}

// WithMetadata describes the holder in [Status] and in `leasehold describe`. The
// values are strings, numbers or booleans: up to 256 characters as JSON.
func WithMetadata(metadata map[string]any) LockOption {
	encoded, err := json.Marshal(metadata)
	return func(c *claim) error {
		if err != nil {
			return invalid("metadata: " + err.Error())
		}
		if metadata != nil {
			c.query.Set("metadata", string(encoded))
		}
		return nil
	}
}

func withDuration(option string, d time.Duration) LockOption {
	return func(c *claim) error {
		c.setDuration(option, d)
		return nil
	}
}

func withParameter(key, value string) LockOption {
	return func(c *claim) error {
		c.query.Set(key, value)
		return nil
	}
}

// Lock returns the exclusive lock with this name. The callers of one sidecar get it in
// order, and sidecars take turns: see docs/guides/locks.md#order.
func (c *Client) Lock(name string, options ...LockOption) *Locker {
	return &Locker{c, name, slices.Clone(options)}
}

// ReadLock returns the read side of [Client.Lock] with the same name. Readers share
// the lock. A waiting writer blocks later readers.
func (c *Client) ReadLock(name string, options ...LockOption) *Locker {
	return c.Lock(name, append([]LockOption{withParameter("mode", "read")}, options...)...)
}

// Semaphore returns a lock for up to permits holders. If users of the name give
// different numbers, the lowest among the holders and the caller applies.
func (c *Client) Semaphore(name string, permits int, options ...LockOption) *Locker {
	return c.Lock(name, append([]LockOption{withParameter("permits", strconv.Itoa(permits))}, options...)...)
}

// Run acquires the lock, calls work with the context of the hold, and releases the
// lock. It returns the error of work, joined with [ErrLost] if the lock was lost.
func (l *Locker) Run(ctx context.Context, work func(context.Context, *Hold) error, options ...LockOption) error {
	hold, err := l.Acquire(ctx, options...)
	if err != nil {
		return err
	}
	return hold.run(func() error { return work(hold.Context(), hold) })
}

// Acquire waits for the lock, and holds it until [Hold.Release], even if ctx ends
// before. It returns [ErrTimeout] if others hold the lock during the whole wait.
//
// Locks are not reentrant: if ctx derives from the context of a hold of this lock,
// Acquire returns [ErrReentrant]. A further permit or read lock is granted if that
// needs no waiting.
func (l *Locker) Acquire(ctx context.Context, options ...LockOption) (*Hold, error) {
	request := claim{path: l.path("locks"), query: url.Values{}, wait: defaultWait}
	for _, option := range slices.Concat(l.options, options) {
		if err := option(&request); err != nil {
			return nil, err
		}
	}
	return l.client.acquire(ctx, request)
}

// TryAcquire is like Acquire, but reports false instead of waiting for others. If
// the holder seems dead, it takes up to a TTL of the sidecar to find out.
func (l *Locker) TryAcquire(ctx context.Context, options ...LockOption) (*Hold, bool, error) {
	hold, err := l.Acquire(ctx, append(slices.Clip(options), WithWait(0))...)
	if errors.Is(err, ErrTimeout) || errors.Is(err, ErrReentrant) {
		return nil, false, nil
	}
	return hold, err == nil, err
}

// RequestRelease asks the current holders to release the lock: see
// [Hold.ReleaseRequested]. It does not wait for them.
func (l *Locker) RequestRelease(ctx context.Context, reason string) error {
	path := l.path("release-requests")
	if reason != "" {
		path += "?reason=" + url.QueryEscape(reason)
	}
	return l.client.send(ctx, http.MethodPost, path, requestTimeout, nil)
}

// Status returns who holds the lock and who waits for it.
func (l *Locker) Status(ctx context.Context) (Status, error) {
	return l.client.status(ctx, l.path("locks"))
}

func (l *Locker) path(resource string) string {
	return l.client.server + "/" + resource + "/" + url.PathEscape(l.name)
}

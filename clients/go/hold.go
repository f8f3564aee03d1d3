package leasehold

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Most locks are released within this time, and never need a goroutine or a long poll.
	keepAliveDelay = 100 * time.Millisecond
	minRenewDelay  = 50 * time.Millisecond
	releaseTimeout = 3 * time.Second
	// A renewal for less than this shows that the sidecar cannot extend the hold.
	minExtension = 500 * time.Millisecond
	// If timeouts shrank with the validity, every response of a slow sidecar would come too late.
	minRenewTimeout = 5 * time.Second
)

var (
	errPanicked    = errors.New("the function panicked")
	errNotRenewed  = errors.New("no renewal completed in time: this process or the sidecar was paused or overloaded")
	errGoexit      = errors.New("its renewal goroutine has ended: the transport panicked or called runtime.Goexit")
	errNotExtended = errors.New("the sidecar could not renew it in the cluster: see the sidecar's log")
	errAtMost      = fmt.Errorf("it has reached atMost, or %w", errNotExtended)
)

// Hold is a lock, a leadership or a run of a job that this process has. It is
// renewed in the background until it is released or lost. It is safe for
// concurrent use.
type Hold struct {
	client  *Client
	claim   claim
	path    string
	granted grant
	// enclosingTerm is the term from whose context this hold was acquired, or nil.
	enclosingTerm *Hold

	// work is the caller's context, which also ends with the hold.
	work       context.Context
	cancelWork context.CancelCauseFunc
	// life ends only with the hold: cancelled work needs the lock until it has stopped.
	life       context.Context
	cancelLife context.CancelCauseFunc

	lost      chan struct{}
	requested chan struct{}
	releasing sync.Once
	// observed is whether the application has ever done something that would show it a loss.
	observed atomic.Bool
	// contextRead is whether the application has ever done something that would show it a cancellation.
	contextRead atomic.Bool
	// abandoned is whether a leader's function has returned, and may have left its work running.
	abandoned atomic.Bool
	// hasInnerLoss is whether a hold that was acquired in this term has been lost.
	hasInnerLoss atomic.Bool

	mu        sync.Mutex
	deadline  time.Time
	renewedAt time.Time // When the last successful renewal was sent.
	reason    *string
	lossCause error // Why the hold was lost, or will be without another renewal.
	expiry    *time.Timer
	keepAlive *time.Timer
	reserves  bool // Whether the client's reserve counts this hold.
}

func (h *Hold) start(ctx context.Context, deadline time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.work, h.cancelWork = context.WithCancelCause(ctx)
	h.life, h.cancelLife = context.WithCancelCause(context.WithoutCancel(ctx))
	h.lost, h.requested = make(chan struct{}), make(chan struct{})
	h.deadline = deadline
	h.noteRequestLocked(h.granted)
	h.expiry = time.AfterFunc(time.Until(deadline), func() { h.valid() })
	h.keepAlive = time.AfterFunc(min(keepAliveDelay, time.Until(deadline)/3), h.renewUntilEnd)
}

// Context returns a context for the protected work. It derives from the context
// of the acquisition, and is also cancelled when the hold ends. After a loss, its
// [context.Cause] is [ErrLost].
func (h *Hold) Context() context.Context {
	h.noteContextRead()
	return h.work
}

func (h *Hold) noteContextRead() {
	h.observed.Store(true)
	h.contextRead.Store(true)
}

// Fence returns the fencing token.
func (h *Hold) Fence() Fence { return h.granted.Fence }

// Valid reports whether this process still has the hold. It reads the clock, so it
// is correct even right after a pause, when the context may not be cancelled yet.
// Once false, it stays false.
func (h *Hold) Valid() bool {
	h.observed.Store(true)
	return h.valid()
}

func (h *Hold) valid() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.validLocked()
}

// Lost returns a channel that is closed when the hold is lost. A release does not
// close it.
func (h *Hold) Lost() <-chan struct{} {
	h.observed.Store(true)
	return h.lost
}

// ReleaseRequested returns a channel that is closed when somebody asks for the
// lock, or the sidecar shuts down. The hold stays valid: the holder decides.
func (h *Hold) ReleaseRequested() <-chan struct{} { return h.requested }

// ReleaseReason describes the request to release. It is empty if there is none.
func (h *Hold) ReleaseReason() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reason == nil {
		return ""
	}
	return *h.reason
}

// Release ends the hold. It returns [ErrLost] if the hold was lost before, and
// otherwise nil. It can be called more than once.
//
// The hold passes on at once, also after a request to resign or in a shutdown. So call
// Release only when no request of the work can still take effect.
//
// Release takes no context, because it must also work after a cancellation. If the
// sidecar is unavailable, it gives up after 3 to 8 seconds, and the lock expires.
func (h *Hold) Release() error { return h.release(nil, false) }

func (h *Hold) release(workErr error, isCutShort bool) error {
	h.mu.Lock()
	if h.validLocked() {
		h.endLocked(context.Canceled)
	}
	lossCause := cmp.Or(h.lossCause, errNotRenewed)
	h.mu.Unlock()
	var lost error
	if errors.Is(context.Cause(h.life), ErrLost) {
		lost = ErrLost
	}
	h.releasing.Do(func() {
		defer h.endReservation()
		if lost != nil {
			// The cause is logged and not wrapped, because callers may compare with ==.
			h.client.warn("lost "+h.claim.path, lossCause)
		}
		path := h.path + h.claim.releaseQuery(cmp.Or(workErr, lost))
		request := call{method: http.MethodDelete, path: path, outcome: h.outcome(workErr, isCutShort || lost != nil)}
		ctx := context.WithoutCancel(h.life)
		for deadline := time.Now().Add(releaseTimeout); ; time.Sleep(retryInterval) {
			err := h.send(ctx, request, time.Until(deadline)+responseGrace, nil)
			if err == nil || errors.Is(err, ErrLost) {
				return
			}
			if !errors.Is(err, ErrUnavailable) || time.Until(deadline) <= retryInterval {
				h.client.warn("could not release "+h.claim.path+", which will expire", err)
				return
			}
		}
	})
	return lost
}

// run calls work and releases the hold, also if work panics.
func (h *Hold) run(work func() error) (err error) {
	err = errPanicked
	defer func() {
		if lost := h.release(err, h.isCutShort(err)); lost != nil && !errors.Is(err, ErrLost) {
			err = errors.Join(err, lost)
		}
	}()
	return work()
}

func (h *Hold) validLocked() bool {
	if isPast(h.deadline) {
		h.endLocked(ErrLost)
	}
	return h.life.Err() == nil
}

func (h *Hold) endLocked(cause error) {
	if h.life.Err() != nil {
		return
	}
	isLost := errors.Is(cause, ErrLost)
	if isLost && h.enclosingTerm != nil {
		h.enclosingTerm.hasInnerLoss.Store(true) // Before the cancellation lets the leader return.
	}
	h.cancelLife(cause)
	h.cancelWork(cause)
	h.expiry.Stop()
	h.keepAlive.Stop()
	if isLost {
		close(h.lost)
		h.endReservationLocked() // Release may never be called.
	}
}

func (h *Hold) noteRequestLocked(response grant) {
	if response.ReleaseRequested != nil && h.reason == nil {
		h.reason = response.ReleaseRequested
		close(h.requested)
	}
}

// remaining uses the earlier of the two clocks, like isPast.
func (h *Hold) remaining() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return min(time.Until(h.deadline), time.Until(h.deadline.Round(0)))
}

// renewUntilEnd renews after a third of the remaining time. In between, a long
// poll reports a loss or a request to release.
func (h *Hold) renewUntilEnd() {
	h.beginReservation()
	// Without this goroutine, nothing would notice a loss.
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.validLocked() {
			h.lossCause = errGoexit
			h.endLocked(ErrLost)
		}
	}()
	for h.valid() {
		delay := max(h.remaining()/3, minRenewDelay)
		renewAt := time.Now().Add(delay)
		for wait := delay; wait >= minRenewDelay && h.valid(); wait = time.Until(renewAt) {
			if h.poll(wait, wait+delay/4) != nil {
				sleep(h.life, min(retryInterval, time.Until(renewAt)))
			}
		}
		h.renewWithRetries()
	}
}

// renewWithRetries returns when a renewal has succeeded or the hold has ended. A request
// that takes half of the remaining time may be stuck or only slow, so it is hedged.
func (h *Hold) renewWithRetries() {
	pending, succeed := context.WithCancel(h.life)
	defer succeed()
	for pending.Err() == nil && h.valid() {
		attempt, fail := context.WithCancel(pending)
		go func() {
			defer fail()
			if h.renew() == nil {
				succeed()
			}
		}()
		sleep(attempt, h.remaining()/2)
		sleep(pending, min(retryInterval, max(h.remaining()/3, minRenewDelay)))
	}
}

func (h *Hold) renew() error {
	sentAt := time.Now()
	response, err := h.exchange(http.MethodPut, "", max(h.remaining()/2, minRenewTimeout))
	h.mu.Lock()
	defer h.mu.Unlock()
	// A response that arrives after the deadline must not revive the hold, and one
	// that a later renewal has overtaken must not shorten it.
	if !h.validLocked() || sentAt.Before(h.renewedAt) {
		return err
	}
	if err != nil {
		h.lossCause = cmp.Or(h.lossCause, err)
		return err
	}
	h.renewedAt, h.deadline = sentAt, response.deadline(sentAt)
	h.expiry.Reset(time.Until(h.deadline))
	h.lossCause = nil
	if response.HeldFor < minExtension.Seconds() {
		h.lossCause = errNotExtended
		if h.claim.query.Has("atMost") {
			h.lossCause = errAtMost
		}
	}
	return nil
}

func (h *Hold) poll(wait, timeout time.Duration) error {
	_, err := h.exchange(http.MethodGet, "?wait="+milliseconds(wait), timeout)
	return err
}

// exchange sends a request about this hold, and notes a loss or a request to release.
func (h *Hold) exchange(method, query string, timeout time.Duration) (response grant, err error) {
	err = h.send(h.life, call{method: method, path: h.path + query}, timeout, &response)
	h.mu.Lock()
	defer h.mu.Unlock()
	if errors.Is(err, ErrLost) {
		h.lossCause = err
		h.endLocked(ErrLost)
	}
	h.noteRequestLocked(response)
	return response, err
}

package leasehold

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"
)

// How long a leader's function may run after the loss of its term.
const (
	// The next leader can start 3 seconds after a loss, or after a quarter of a short hold.
	maxStopTimeout = 2400 * time.Millisecond
	minStopTimeout = time.Second
	// Work that can see the loss gets the time for a slow step.
	observedStopTimeout = 30 * time.Second
)

// supervise is like term.run, but returns early if work does not stop after a loss.
func (e *Election) supervise(term *Hold, work func() error) (isStuck bool, err error) {
	if e.client.waitsForStuckWork {
		return false, term.run(work)
	}
	// Only the work counts as stuck, and not the release that follows it.
	returned, gaveUp := make(chan struct{}), make(chan struct{})
	// Receives a function that ends the caller in the way in which work has ended.
	ending := make(chan func() error)
	go func() {
		end := func() error { runtime.Goexit(); return nil } // As after t.Fatal.
		defer func() {
			value := recover()
			if value != nil {
				e.client.warn("the leader of "+e.path+" has panicked", fmt.Errorf("%v\n%s", value, debug.Stack()))
				end = func() error { panic(value) }
			}
			select {
			case ending <- end:
			case <-gaveUp:
				if value != nil {
					panic(value)
				}
			}
		}()
		err := term.run(func() error {
			defer close(returned)
			return work()
		})
		end = func() error { return err }
	}()
	if stopsInTime(term, returned) {
		return false, (<-ending)()
	}
	close(gaveUp)
	stuckLeaders := &e.client.sender.stuckLeaders
	stuckLeaders.Store(returned, e.client.url+e.path)
	go func() {
		<-returned
		stuckLeaders.Delete(returned)
	}()
	return true, errors.Join(fmt.Errorf("%w (%s)", ErrLeaderStuck, e.path), ErrLost)
}

// stopsInTime waits until the work has returned, or has ignored a loss for too long.
func stopsInTime(term *Hold, returned <-chan struct{}) bool {
	select {
	case <-returned:
		return true
	case <-term.lost:
	}
	returnsWithin := func(timeout time.Duration) bool {
		select {
		case <-returned:
		case <-time.After(timeout):
		}
		return isClosed(returned)
	}
	timeout := maxStopTimeout
	if hold, ok := term.claim.durations["hold"]; ok {
		timeout = min(max(hold/5, minStopTimeout), timeout)
	}
	return returnsWithin(timeout) || term.observed.Load() && returnsWithin(observedStopTimeout-timeout)
}

// awaitStuckLeaders keeps a program that retries after [ErrLeaderStuck] from starting its work twice.
func (e *Election) awaitStuckLeaders(ctx context.Context) error {
	for key, url := range e.client.sender.stuckLeaders.Range {
		if returned := key.(chan struct{}); url == e.client.url+e.path && !isClosed(returned) {
			e.client.warn("not campaigning in "+e.path+" until the earlier leader has returned", ErrLeaderStuck)
			select {
			case <-returned:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

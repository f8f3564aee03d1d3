package leasehold

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	maxReserved = 8
	// The sidecar closes a connection that has been idle for 75 seconds.
	pingInterval = 10 * time.Second
)

// reserve has the connections that only renewals and releases use: one per renewed hold,
// and a spare one. An overloaded sidecar serves its open connections long before it
// accepts a new one. So a connection counts only after the sidecar has responded on it,
// and a renewal waits for one that is in use.
type reserve struct {
	newTransport func() http.RoundTripper
	// A user can close the idle connections of their transport, but not those of its copies.
	closesUnused bool
	// The first add creates the channels. New may run in a synctest bubble, and the use of
	// a bubble's channel by a later test would end the process.
	idle    chan *reserved
	changed chan struct{} // Wakes maintain.

	mu          sync.Mutex
	holds, open int
	stop        context.CancelFunc // Ends maintain.
}

// reserved is a transport that carries one request at a time, and so has one connection.
type reserved struct {
	transport http.RoundTripper
	usedAt    time.Time
}

func newReserve(newTransport func() http.RoundTripper, closesUnused bool) *reserve {
	return &reserve{newTransport: newTransport, closesUnused: closesUnused}
}

// add counts a hold that is renewed until remove.
func (r *reserve) add(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.idle == nil {
		r.idle, r.changed = make(chan *reserved, maxReserved), make(chan struct{}, 1)
	}
	if r.holds++; r.holds > 1 {
		r.wake()
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	go r.maintain(ctx, c)
}

func (r *reserve) remove() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.holds--; r.holds > 0 {
		return
	}
	r.stop()
	for r.closesUnused {
		connection := r.poll()
		if connection == nil {
			return
		}
		r.open--
		go connection.close()
	}
}

// send uses the client's other connections if no reserved one is free in time.
func (r *reserve) send(ctx context.Context, c *Client, call call, timeout time.Duration, result any) error {
	deadline := time.Now().Add(timeout)
	var connection *reserved
	if call.method == http.MethodPut {
		connection = r.await(ctx, timeout/2)
	} else if len(r.idle) > 1 {
		// A release waits for the API server, so it leaves the last connection to renewals.
		connection = r.poll()
	}
	if connection == nil {
		return c.sendVia(ctx, c.sender, call, time.Until(deadline), result)
	}
	err := connection.send(ctx, c, call, time.Until(deadline), result)
	r.put(connection, hasResponded(err), true)
	return err
}

func (r *reserve) poll() *reserved {
	select {
	case connection := <-r.idle:
		return connection
	default:
		return nil
	}
}

func (r *reserve) await(ctx context.Context, timeout time.Duration) *reserved {
	r.mu.Lock()
	open := r.open
	r.mu.Unlock()
	if open == 0 {
		return nil
	}
	select {
	case connection := <-r.idle:
		return connection
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return nil
}

// put takes a connection back after a request. isCounted is false for a new one.
func (r *reserve) put(connection *reserved, isOpen, isCounted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if isCounted {
		r.open--
	}
	if isOpen && r.open < maxReserved && (r.holds > 0 || !r.closesUnused) {
		r.open++
		r.idle <- connection
		return
	}
	go connection.close()
	if isCounted {
		r.wake()
	}
}

func (r *reserve) wake() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

func (r *reserve) isShort() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.open < min(r.holds+1, maxReserved)
}

// maintain opens connections and keeps them from becoming idle for too long.
func (r *reserve) maintain(ctx context.Context, c *Client) {
	ping := func(connection *reserved) bool {
		return hasResponded(connection.send(ctx, c, call{method: http.MethodGet, path: "/healthz"}, requestTimeout, nil))
	}
	for ctx.Err() == nil {
		for range len(r.idle) {
			if connection := r.poll(); connection != nil {
				r.put(connection, time.Since(connection.usedAt) < pingInterval || ping(connection), true)
			}
		}
		for isOpen := true; isOpen && ctx.Err() == nil && r.isShort(); {
			connection := &reserved{transport: r.newTransport()}
			isOpen = ping(connection)
			r.put(connection, isOpen, false)
		}
		select {
		case <-ctx.Done():
		case <-r.changed:
		case <-time.After(pingInterval):
		}
	}
}

func (r *reserved) send(ctx context.Context, c *Client, call call, timeout time.Duration, result any) error {
	r.usedAt = time.Now()
	return c.sendVia(ctx, r.transport, call, timeout, result)
}

func (r *reserved) close() {
	if pool, ok := r.transport.(interface{ CloseIdleConnections() }); ok {
		pool.CloseIdleConnections()
	}
}

// hasResponded reports whether a request that ended with err has left its connection open.
func hasResponded(err error) bool {
	response, ok := errors.AsType[*Error](err)
	return err == nil || (ok && response != ErrUnavailable)
}

func (h *Hold) beginReservation() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.client.reserve != nil && h.validLocked() {
		h.reserves = true
		h.client.reserve.add(h.client)
	}
}

func (h *Hold) endReservation() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endReservationLocked()
}

func (h *Hold) endReservationLocked() {
	if h.reserves {
		h.reserves = false
		h.client.reserve.remove()
	}
}

// send uses the reserved connections, except for a long poll, which would occupy one.
func (h *Hold) send(ctx context.Context, call call, timeout time.Duration, result any) error {
	h.mu.Lock()
	reserves := h.reserves
	h.mu.Unlock()
	if !reserves || call.method == http.MethodGet {
		return h.client.sendVia(ctx, h.client.sender, call, timeout, result)
	}
	return h.client.reserve.send(ctx, h.client, call, timeout, result)
}

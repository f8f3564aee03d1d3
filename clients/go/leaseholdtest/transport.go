package leaseholdtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"leasehold.dev/leasehold"
)

// transport serves the sidecar's HTTP API from a Fake, so tests run the real client.
type transport struct{ fake *Fake }

// ObserveHold is called by the client for each new hold.
func (t transport) ObserveHold(id string, refresh func()) {
	t.fake.mu.Lock()
	c := t.fake.claims[id]
	c.refresh = refresh
	missed := c.err != nil || c.reason != nil
	t.fake.mu.Unlock()
	if missed {
		refresh()
	}
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.fake.mu.Lock()
	defer t.fake.mu.Unlock()
	if t.fake.unavailable {
		return nil, errors.New("the fake is unavailable")
	}
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	result, status := t.fake.serve(request), http.StatusOK
	switch result := result.(type) {
	case error:
		return nil, result
	case *rejection:
		status = result.status
	}
	body, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(bytes.NewReader(body))}, nil
}

// serve returns the body of the response, a *rejection, or the error of the context.
// The paths are [/servers/SERVER]/KIND/NAME[/ID].
func (f *Fake) serve(request *http.Request) any {
	if request.URL.Path == "/healthz" {
		return struct{}{}
	}
	ctx, query := request.Context(), &parser{Values: request.URL.Query()}
	segments := strings.Split(request.URL.EscapedPath(), "/")[1:]
	server := ""
	if segments[0] == "servers" {
		server, _ = url.PathUnescape(segments[1])
		query.checkName(server)
		query.check(query.duration("lockDelay", 0, 0, time.Hour) == 0, "a lock server has no lockDelay")
		segments = segments[2:]
	}
	kind := segments[0]
	name, _ := url.PathUnescape(segments[1])
	if query.checkName(name); query.err != nil {
		return query.err
	}
	if len(segments) == 3 {
		return f.serveClaim(request, f.claims[segments[2]], query)
	}
	isRequest := kind == "release-requests"
	if isRequest {
		kind = locks
	}
	// Locks, elections and jobs share the names of Leases.
	key := url.PathEscape(server) + "/" + name
	r := f.resources[key]
	if r == nil {
		r = &resource{kind: kind, name: name}
	}
	if r.kind != kind {
		return &rejection{http.StatusConflict, "FOREIGN_LEASE", name + " is in use for " + r.kind}
	}
	switch {
	case isRequest:
		return requestRelease(r, query)
	case request.Method == http.MethodGet:
		return statusOf(r)
	default:
		f.resources[key] = r
		return f.acquire(ctx, r, query)
	}
}

func (f *Fake) acquire(ctx context.Context, r *resource, query *parser) any {
	arrivedAt, id := time.Now(), query.Get("id")
	if c := f.claims[id]; c != nil && c.fence != "" {
		return holdOf(c, id, arrivedAt)
	}
	c := &claim{resource: r, since: arrivedAt, changed: make(chan struct{}), refresh: func() {}}
	if r.kind == jobs {
		c.parameters = query.job()
	} else {
		c.parameters = query.lock()
	}
	if query.err != nil {
		return query.err
	}
	if err := f.enqueue(c); err != nil {
		return err
	}
	f.claims[id] = c
	if c.fence == "" && c.wait > 0 {
		f.awaitChange(ctx, c, c.wait)
	}
	if c.fence == "" && c.err == nil {
		f.end(c, errTaken, 0)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return holdOf(c, id, arrivedAt)
}

func (f *Fake) serveClaim(request *http.Request, c *claim, query *parser) any {
	ctx, method, arrivedAt := request.Context(), request.Method, time.Now()
	if method == http.MethodDelete {
		if c != nil && c.err == nil {
			c.resource.outcome = cmp.Or(request.Header.Get("Leasehold-Outcome"), query.Get("outcome"), "done")
			f.end(c, errExpired, 0)
		}
		return struct{}{}
	}
	if c == nil {
		return errLost
	}
	if c.err == nil && method == http.MethodPut {
		f.renew(c)
	}
	if wait := query.duration("wait", 0, 0, maxDuration); wait > 0 && c.err == nil && (c.reason == nil || c.reported) {
		f.awaitChange(ctx, c, wait)
	}
	return holdOf(c, "", arrivedAt)
}

// awaitChange releases f.mu while it waits.
func (f *Fake) awaitChange(ctx context.Context, c *claim, timeout time.Duration) {
	changed := c.changed
	f.mu.Unlock()
	defer f.mu.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}

func requestRelease(r *resource, query *parser) any {
	reason := query.Get("reason")
	query.check(length(reason) <= maxReasonLength, "the reason has at most %d characters", maxReasonLength)
	if query.err != nil {
		return query.err
	}
	for _, c := range r.holders {
		c.requestRelease(reason)
	}
	return struct{}{}
}

func holdOf(c *claim, id string, arrivedAt time.Time) any {
	if c.err != nil {
		return c.err
	}
	c.reported = c.reason != nil
	now := time.Now()
	return map[string]any{
		"id":               id,
		"fence":            c.fence,
		"waited":           now.Sub(arrivedAt).Truncate(time.Millisecond).Seconds(),
		"heldFor":          c.expires.Sub(now).Truncate(time.Millisecond).Seconds(),
		"releaseRequested": c.reason,
		"tick":             c.resource.tick,
		"tryNumber":        c.resource.tries,
	}
}

// The state of a resource without and with holders.
var states = map[string][2]string{locks: {"free", "held"}, elections: {"free", "led"}, jobs: {"idle", "running"}}

func statusOf(r *resource) leasehold.Status {
	status := leasehold.Status{
		Name: r.name, State: states[r.kind][0],
		Holding: len(r.holders), Holders: entriesOf(r.holders),
	}
	if status.Held = len(r.holders) > 0; status.Held {
		status.State = states[r.kind][1]
	}
	status.Waiting, status.Queue = len(r.queue), entriesOf(r.queue)
	return status
}

func entriesOf(claims []*claim) []leasehold.StatusEntry {
	entries := make([]leasehold.StatusEntry, len(claims))
	for i, c := range claims {
		entries[i] = leasehold.StatusEntry{Process: "fake", Since: c.since, Mode: "exclusive", Metadata: c.metadata}
		entries[i].Fence, _ = leasehold.ParseFence(c.fence) // A waiter has none.
		if c.shared {
			entries[i].Mode = "shared"
		} else if c.permits > 0 {
			entries[i].Mode = "permit"
		}
	}
	return entries
}

package leasehold

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"
)

const maxCampaignBackoff = 10 * time.Second

// Election elects one leader among all its candidates, which may also be programs
// in other languages or controllers that use client-go.
type Election struct {
	client *Client
	path   string
}

// Election returns the election with this name.
func (c *Client) Election(name string) *Election {
	return &Election{c, "/elections/" + url.PathEscape(name)}
}

// Run campaigns until ctx ends, and calls lead for each term that it wins. It also
// keeps campaigning while the sidecar is unavailable, overloaded or lacks a
// permission, and logs the cause.
//
// The context of lead is cancelled when the leadership is lost or the leader is
// asked to resign. Run then campaigns again, once lead has returned. If lead
// returns for another reason, Run resigns and returns the error of lead.
func (e *Election) Run(ctx context.Context, lead func(context.Context, *Hold) error) error {
	for {
		again, err := e.term(ctx, lead, http.StatusTooManyRequests, http.StatusForbidden, http.StatusInternalServerError)
		if !again {
			return err
		}
	}
}

// RunOnce is like Run, but returns after one term. It returns the error of lead,
// joined with [ErrLost] if the leadership was lost. It also returns if the sidecar
// lacks a permission.
func (e *Election) RunOnce(ctx context.Context, lead func(context.Context, *Hold) error) error {
	_, err := e.term(ctx, lead, http.StatusTooManyRequests)
	return err
}

// Status returns the state of the election. Its holder is the leader.
func (e *Election) Status(ctx context.Context) (Status, error) { return e.client.status(ctx, e.path) }

// campaign waits for a term, and backs off after responses with these statuses.
func (e *Election) campaign(ctx context.Context, retried []int) (*Hold, error) {
	for backoff := time.Second; ; backoff = min(2*backoff, maxCampaignBackoff) {
		hold, err := e.client.acquire(ctx, claim{path: e.path, query: url.Values{}, wait: Forever})
		var rejection *Error
		if !errors.As(err, &rejection) || !slices.Contains(retried, rejection.Status) {
			return hold, err
		}
		e.client.warn("campaigning again in "+e.path, err)
		if sleep(ctx, backoff); ctx.Err() != nil {
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}

// term reports whether the term was ended from outside, so that Run campaigns again.
func (e *Election) term(ctx context.Context, lead func(context.Context, *Hold) error, retried ...int) (again bool, err error) {
	hold, err := e.campaign(ctx, retried)
	if err != nil {
		return errors.Is(err, ErrLost), err
	}
	leading, cancel := context.WithCancelCause(hold.Context())
	defer cancel(nil)
	go func() {
		select {
		case <-hold.ReleaseRequested():
			cancel(ErrResignRequested)
		case <-leading.Done():
		}
	}()
	err = hold.run(func() error {
		err := lead(leading, hold)
		hold.Valid() // Notices a deadline whose timer is late.
		cause := context.Cause(leading)
		again = ctx.Err() == nil && (errors.Is(cause, ErrLost) || errors.Is(cause, ErrResignRequested))
		return err
	})
	return again, err
}

package leasehold

import (
	"context"
	"errors"
	"net/url"
)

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
// keeps campaigning while the sidecar is unavailable.
//
// The context of lead is cancelled when the leadership is lost or the leader is
// asked to resign. Run then campaigns again, once lead has returned. If lead
// returns for another reason, Run resigns and returns the error of lead.
func (e *Election) Run(ctx context.Context, lead func(context.Context, *Hold) error) error {
	for {
		again, err := e.term(ctx, lead)
		if !again {
			return err
		}
	}
}

// RunOnce is like Run, but returns after one term. It returns the error of lead,
// joined with [ErrLost] if the leadership was lost.
func (e *Election) RunOnce(ctx context.Context, lead func(context.Context, *Hold) error) error {
	_, err := e.term(ctx, lead)
	return err
}

// Status returns the state of the election. Its holder is the leader.
func (e *Election) Status(ctx context.Context) (Status, error) { return e.client.status(ctx, e.path) }

// term reports whether the term was ended from outside, so that Run campaigns again.
func (e *Election) term(ctx context.Context, lead func(context.Context, *Hold) error) (again bool, err error) {
	hold, err := e.client.acquire(ctx, claim{path: e.path, query: url.Values{}, wait: Forever})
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

package leasehold

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Held is a lock that [Lock] has acquired.
type Held struct {
	// Fence is the fencing token.
	Fence int64
	// Context ends with the lock. If the lock was lost, its [context.Cause] is [ErrLost].
	Context context.Context
	hold    *Hold
}

// Lock acquires a lock through the sidecar at LEASEHOLD_URL. With a wait of 0, it
// tries once. The options are parameters of the sidecar, such as "mode=read".
//
// It fails on clusters whose fencing tokens do not fit into [Held.Fence]. Prefer
// [Client.Lock], which works on all clusters.
func Lock(ctx context.Context, name string, wait time.Duration, options ...string) (*Held, error) {
	client, err := New()
	if err != nil {
		return nil, err
	}
	hold, err := client.Lock(name).Acquire(ctx, WithWait(wait), func(c *claim) error {
		for _, option := range options {
			key, value, _ := strings.Cut(option, "=")
			if key == "id" || key == "wait" {
				return invalid(key + " cannot be given as an option")
			}
			c.query.Add(key, value)
		}
		// Callers of this function may wait for nested shared holds.
		c.allowNested = c.isShared()
		return nil
	})
	if err != nil {
		return nil, err
	}
	fence, err := hold.Fence().Int64()
	if err != nil {
		_ = hold.Release()
		return nil, fmt.Errorf("%w; use Client.Lock, whose tokens have any size", err)
	}
	return &Held{fence, hold.Context(), hold}, nil
}

// Valid is like [Hold.Valid].
func (h *Held) Valid() bool { return h.hold.Valid() }

// Release is like [Hold.Release].
func (h *Held) Release() error { return h.hold.Release() }

package leasehold

import (
	"context"
	"net/http"
	"regexp"
	"time"
)

// Status is a snapshot of a lock, an election or a job. It is for display: it can
// be outdated when it arrives.
type Status struct {
	Name string `json:"name"`
	Held bool   `json:"held"`
	// State is the text that `leasehold ls` shows, such as "held" or "free".
	State string `json:"state"`
	// Holding and Waiting are counts. Holders and Queue may list only the first 100.
	Holding int           `json:"holding"`
	Waiting int           `json:"waiting"`
	Holders []StatusEntry `json:"holders"`
	Queue   []StatusEntry `json:"queue"`
	// UnfinishedTicks has up to 32 ticks of a job from the last 35 days, the latest
	// first. The fake lists none.
	UnfinishedTicks []UnfinishedTick `json:"unfinishedTicks"`
	// ForgottenTicks is a lower bound for the ticks that have left that list without a success.
	ForgottenTicks int `json:"forgottenTicks"`
}

// UnfinishedTick is a tick that was missed, or whose latest run is incomplete.
type UnfinishedTick struct {
	Tick time.Time `json:"tick"`
	// Outcome is "missed", "failed", "timed-out", "stopped" or "lost".
	Outcome string `json:"outcome"`
}

// StatusEntry is a holder or a waiter. Unknown fields have their zero value.
type StatusEntry struct {
	Process string    `json:"process"`
	Pod     string    `json:"pod"`
	Since   time.Time `json:"since"`
	// Mode is "exclusive", "shared" or "permit".
	Mode     string         `json:"mode"`
	Fence    Fence          `json:"fence"`
	Metadata map[string]any `json:"metadata"`
}

// Leader is the leader of an election.
type Leader struct {
	// Name is that of its Pod or host. For a candidate of another library, it is the identity.
	Name string
	// Identity is what the Lease stores. Unlike the name, it changes when the leader's sidecar restarts.
	Identity string
	// Since is zero if it is unknown.
	Since time.Time
	// Value is what a leader in Node has published, such as its address.
	Value string
}

var identityWithSuffix = regexp.MustCompile(`^(.+)_[0-9a-f]{8}$`)

func leaderOf(holder StatusEntry) Leader {
	value, _ := holder.Metadata["value"].(string)
	name := identityWithSuffix.ReplaceAllString(holder.Process, "$1")
	return Leader{Name: name, Identity: holder.Process, Since: holder.Since, Value: value}
}

func (c *Client) status(ctx context.Context, path string) (status Status, err error) {
	err = c.send(ctx, http.MethodGet, path, requestTimeout, &status)
	return status, err
}

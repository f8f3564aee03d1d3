package leasehold

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultURL = "http://127.0.0.1:7117"
	// The sidecar gives up on the API server before this timeout.
	requestTimeout = 30 * time.Second
	retryInterval  = 200 * time.Millisecond
)

// The sidecar is on localhost, so this transport ignores the proxy variables.
func newDefaultTransport() http.RoundTripper {
	return &http.Transport{MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute}
}

var defaultSender = &sender{RoundTripper: newDefaultTransport()}

// defaultReserves has one *reserve per sidecar URL, for the clients with the default transport.
var defaultReserves sync.Map

var serverSuffix = regexp.MustCompile(`/servers/[^/]+$`)

// sender is a transport, and what all its clients share. It is compared by pointer.
type sender struct {
	http.RoundTripper
	// stuckLeaders maps a channel to the URL of an election. It is closed when the stuck work has returned.
	stuckLeaders sync.Map
}

// call is one request to the sidecar.
type call struct {
	method, path string
	// These are sent as headers, unless they are empty.
	processID, outcome string
}

// Client talks to one sidecar. It is safe for concurrent use and needs no closing.
type Client struct {
	url     string
	server  string // "/servers/NAME" for the locks of a lock server, otherwise empty.
	sender  *sender
	logger  *slog.Logger
	hold    *time.Duration     // Nil without WithDefaultHold.
	reserve *reserve           // Nil if the transport cannot be copied.
	process *processConnection // Nil if there is no direct connection.
	ttl     *atomic.Int64      // The sidecar's TTL in nanoseconds, or 0 while it is unknown.

	waitsForStuckWork bool
}

// An Option configures a [Client].
type Option func(*Client)

// WithURL sets the URL of the sidecar. The default is the environment variable
// LEASEHOLD_URL, or else http://127.0.0.1:7117.
func WithURL(url string) Option { return func(c *Client) { c.url = url } }

// WithTransport sets the transport for all requests, for example to trace them. The
// client then opens no connection of its own, so the sidecar cannot see this process
// end: after a crash, its holds expire as with [WithDefaultHold].
//
// Renewals and releases use clones of an [*http.Transport], so that acquisitions cannot
// take their connections. For another type, use [WithTransportFunc] to get the same.
func WithTransport(transport http.RoundTripper) Option {
	return func(c *Client) {
		c.sender, c.reserve = &sender{RoundTripper: transport}, nil
		if pooled, ok := transport.(*http.Transport); ok && !pooled.DisableKeepAlives {
			c.reserve = newReserve(func() http.RoundTripper { return pooled.Clone() }, true)
		}
	}
}

// WithTransportFunc is like [WithTransport], but calls newTransport once for acquisitions,
// and once for each connection that is reserved for renewals and releases. Each result must
// have a connection pool of its own, and should have an idle timeout of 30 seconds or more.
func WithTransportFunc(newTransport func() http.RoundTripper) Option {
	return func(c *Client) {
		c.sender, c.reserve = &sender{RoundTripper: newTransport()}, newReserve(newTransport, true)
	}
}

// WithDefaultHold applies [WithHold] to all locks, elections and jobs of the client.
// Use it if their work runs in subprocesses.
func WithDefaultHold(hold time.Duration) Option {
	return func(c *Client) { c.hold = &hold }
}

// WithWaitForStuckWork makes elections wait for a leader's function without a limit,
// instead of returning [ErrLeaderStuck]. That function may then work beside the next leader.
func WithWaitForStuckWork() Option { return func(c *Client) { c.waitsForStuckWork = true } }

// WithLogger sets where the client reports that it waits for an unavailable
// sidecar, why it lost a lock, or that it could not release one.
// The default is [slog.Default].
func WithLogger(logger *slog.Logger) Option { return func(c *Client) { c.logger = logger } }

// New returns a client. It does not connect, and only fails if the URL is invalid.
func New(options ...Option) (*Client, error) {
	c := &Client{url: cmp.Or(os.Getenv("LEASEHOLD_URL"), defaultURL), sender: defaultSender, ttl: new(atomic.Int64)}
	for _, option := range options {
		option(c)
	}
	parsed, err := url.Parse(c.url)
	if err != nil || parsed.Host == "" || strings.ContainsAny(c.url, "?#") ||
		(parsed.Scheme != "http" && parsed.Scheme != "https") {
		return nil, invalid(fmt.Sprintf("the URL of the sidecar must look like %s, not %q", defaultURL, c.url))
	}
	c.url = strings.TrimRight(c.url, "/")
	c.server = serverSuffix.FindString(strings.TrimRight(parsed.EscapedPath(), "/"))
	c.url = strings.TrimSuffix(c.url, c.server)
	if c.sender == defaultSender {
		c.process = processConnectionTo(c.url)
		shared, _ := defaultReserves.LoadOrStore(c.url, newReserve(newDefaultTransport, false))
		c.reserve = shared.(*reserve)
	}
	return c, nil
}

// Server returns a client whose locks are on the lock server with this name.
// Elections and jobs are always in Leases.
func (c *Client) Server(name string) *Client {
	served := *c
	served.server = "/servers/" + url.PathEscape(name)
	return &served
}

func (c *Client) warn(message string, err error) {
	// A handler that panics must not fail a call or skip a release.
	defer func() { _ = recover() }()
	cmp.Or(c.logger, slog.Default()).Warn("leasehold: "+message, "error", err)
}

// send makes one request, and decodes the response into result unless that is nil.
// If the caller's context ends, the error is that of the context.
func (c *Client) send(ctx context.Context, method, path string, timeout time.Duration, result any) error {
	return c.sendVia(ctx, c.sender, call{method: method, path: path}, timeout, result)
}

// sendVia is like send, for any transport.
func (c *Client) sendVia(ctx context.Context, transport http.RoundTripper, call call, timeout time.Duration, result any) error {
	requestCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(requestCtx, call.method, c.url+call.path, nil)
	if err != nil {
		return invalid(err.Error())
	}
	// This key lets net/http resend a request if the sidecar has closed an idle connection.
	request.Header["Idempotency-Key"] = nil
	if call.processID != "" {
		request.Header.Set("Leasehold-Process", call.processID)
	}
	if call.outcome != "" {
		request.Header.Set("Leasehold-Outcome", call.outcome)
	}
	response, err := transport.RoundTrip(request)
	var body []byte
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}
	if err != nil && requestCtx.Err() != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%w at %s within %s: `leasehold sidecar` may be overloaded, "+
			"or waiting for the API server", ErrUnavailable, c.url, timeout.Round(time.Millisecond)))
	}
	if err != nil {
		// The cause is not wrapped, because its timeout must not match context.DeadlineExceeded.
		return cmp.Or(ctx.Err(), fmt.Errorf("%w at %s (%v): run `leasehold sidecar` next to this program, "+
			"or set LEASEHOLD_URL to its address", ErrUnavailable, c.url, err))
	}
	if ttl, err := time.ParseDuration(response.Header.Get("Leasehold-Ttl") + "s"); err == nil && ttl > 0 {
		c.ttl.Store(int64(min(ttl, maxWait)))
	}
	if call.processID != "" && response.Header.Get("Leasehold-Process-Unknown") == call.processID {
		c.process.forget(call.processID)
	}
	if response.StatusCode != http.StatusOK {
		var failure struct{ Code, Message string }
		if json.Unmarshal(body, &failure) != nil || failure.Code == "" {
			return c.unexpectedResponse(response.StatusCode, body)
		}
		return &Error{response.StatusCode, failure.Code + ": " + failure.Message}
	}
	if result != nil && json.Unmarshal(body, result) != nil {
		return c.unexpectedResponse(http.StatusBadGateway, body)
	}
	return nil
}

func (c *Client) unexpectedResponse(status int, body []byte) error {
	return &Error{status, fmt.Sprintf("CONFIGURATION: is %s a leasehold sidecar? It responded %.200q", c.url, body)}
}

// milliseconds formats a duration for the sidecar.
func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) + "ms" }

// sleep returns after d, or when the context ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

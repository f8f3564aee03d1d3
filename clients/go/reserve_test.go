package leasehold_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leasehold.dev/leasehold"
)

// pool stands for a transport with one connection, and records its requests.
type pool struct {
	pools    *pools
	methods  []string
	usedAt   time.Time
	maxIdle  time.Duration
	isClosed bool
}

type pools struct {
	sync.Mutex
	all     []*pool // The first carries the acquisitions.
	heldFor int
	before  func(*pool, *http.Request) error
}

func (p *pools) client(t *testing.T) *leasehold.Client {
	client, err := leasehold.New(quiet, leasehold.WithTransportFunc(func() http.RoundTripper {
		p.Lock()
		defer p.Unlock()
		p.all = append(p.all, &pool{pools: p, usedAt: time.Now()})
		return p.all[len(p.all)-1]
	}))
	check(t, err)
	return client
}

func (p *pool) RoundTrip(request *http.Request) (*http.Response, error) {
	if wait, err := time.ParseDuration(request.URL.Query().Get("wait")); err == nil && request.Method == http.MethodGet {
		select {
		case <-time.After(wait):
		case <-request.Context().Done():
			return nil, request.Context().Err()
		}
	}
	if p.pools.before != nil {
		if err := p.pools.before(p, request); err != nil {
			return nil, err
		}
	}
	p.pools.Lock()
	defer p.pools.Unlock()
	p.methods = append(p.methods, request.Method)
	p.maxIdle, p.usedAt = max(p.maxIdle, time.Since(p.usedAt)), time.Now()
	return grantFor(request, p.pools.heldFor), nil
}

func (p *pool) CloseIdleConnections() {
	p.pools.Lock()
	defer p.pools.Unlock()
	p.isClosed = true
}

func TestReservedConnectionsStayWarmAndAreClosedAfterTheLastHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pools{heldFor: 900}
		hold, err := p.client(t).Lock("a").Acquire(t.Context())
		check(t, err)
		time.Sleep(time.Hour + time.Second)
		check(t, hold.Release())
		synctest.Wait()
		if shared := strings.Join(p.all[0].methods, " "); len(p.all) != 3 || strings.Contains(shared, "PUT") || strings.Contains(shared, "DELETE") {
			t.Fatalf("got %d transports, of which the first has carried %s", len(p.all), shared)
		}
		for _, reserved := range p.all[1:] {
			if reserved.maxIdle >= 30*time.Second || !reserved.isClosed {
				t.Errorf("a connection was idle for %s; closed: %v", reserved.maxIdle, reserved.isClosed)
			}
		}
	})
}

func TestHoldSurvivesIfNoConnectionCanBeReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pools{heldFor: 7}
		p.before = func(_ *pool, request *http.Request) error {
			if request.URL.Path != "/healthz" {
				return nil
			}
			<-request.Context().Done()
			return errors.New("not accepted")
		}
		hold, err := p.client(t).Lock("a").Acquire(t.Context())
		check(t, err)
		time.Sleep(time.Minute)
		check(t, hold.Release())
	})
}

func TestSlowReleasesLeaveAReservedConnectionToRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pools{heldFor: 3}
		p.before = func(_ *pool, request *http.Request) error {
			if request.Method == http.MethodDelete {
				time.Sleep(7 * time.Second)
			}
			return nil
		}
		client := p.client(t)
		kept, err := client.Lock("kept").Acquire(t.Context())
		check(t, err)
		for range 20 {
			hold, err := client.ReadLock("a").Acquire(t.Context())
			check(t, err)
			time.AfterFunc(1500*time.Millisecond, func() { _ = hold.Release() })
		}
		time.Sleep(time.Minute)
		check(t, kept.Release())
		if shared := strings.Join(p.all[0].methods, " "); strings.Contains(shared, "PUT") {
			t.Errorf("the transport of the acquisitions has carried %s", shared)
		}
	})
}

func TestReservedConnectionsUseTheDialerOfTheTransport(t *testing.T) {
	pings := make(chan string, 16)
	var acquiredOn atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			pings <- r.RemoteAddr
		} else if r.Method == http.MethodGet {
			<-r.Context().Done()
		} else if r.Method == http.MethodPost {
			acquiredOn.Store(r.RemoteAddr)
		}
		_, _ = w.Write([]byte(`{"id":"` + r.URL.Query().Get("id") + `","fence":"1","heldFor":3600}`))
	}))
	defer server.Close()
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}
	client, err := leasehold.New(leasehold.WithURL("http://127.0.0.1:0"), leasehold.WithTransport(transport))
	check(t, err)
	hold, err := client.Lock("a").Acquire(t.Context())
	check(t, err)
	if first, second := <-pings, <-pings; first == second || first == acquiredOn.Load() || second == acquiredOn.Load() {
		t.Errorf("pinged from %s and %s, and acquired from %s", first, second, acquiredOn.Load())
	}
	check(t, hold.Release())
}

func TestClientCreatedInABubbleDoesNotAffectLaterClients(t *testing.T) {
	pings := make(chan struct{}, 16)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			pings <- struct{}{}
		} else if r.Method == http.MethodGet {
			<-r.Context().Done()
		}
		_, _ = w.Write([]byte(`{"id":"` + r.URL.Query().Get("id") + `","fence":"1","heldFor":3600}`))
	}))
	defer server.Close()
	synctest.Test(t, func(t *testing.T) {
		_, err := leasehold.New(leasehold.WithURL(server.URL))
		check(t, err)
	})
	client, err := leasehold.New(leasehold.WithURL(server.URL))
	check(t, err)
	hold, err := client.Lock("a").Acquire(t.Context())
	check(t, err)
	// The second ping follows the first use of the reserve's channel.
	<-pings
	<-pings
	check(t, hold.Release())
}

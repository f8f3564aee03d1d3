package leasehold

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"
)

const (
	// After this time, acquisitions proceed without a registration that is still pending.
	registrationWait = 2 * time.Second
	// A proxy or a tunnel rejects every registration, so retries are rare.
	rejectionBackoff = time.Minute
)

// processConnections has one *processConnection per sidecar URL.
var processConnections sync.Map

// processConnection is an idle connection that the kernel closes when this process
// ends. The sidecar then releases the holds that name it, so nothing else may close it.
type processConnection struct {
	url *url.URL

	mu      sync.Mutex
	current *registration
	retryAt time.Time
}

type registration struct {
	id       string
	accepted bool // Guarded by processConnection.mu.
	// settled ends with the response, a failure, or registrationWait.
	settled context.Context
}

// processConnectionTo returns nil if the sidecar cannot be reached directly.
func processConnectionTo(baseURL string) *processConnection {
	parsed, err := url.Parse(baseURL)
	if err != nil || parsed.Scheme != "http" {
		return nil
	}
	connection, _ := processConnections.LoadOrStore(baseURL, &processConnection{url: parsed})
	return connection.(*processConnection)
}

// id registers this process if necessary. It returns "" if the process is not registered.
func (p *processConnection) id(ctx context.Context) string {
	p.mu.Lock()
	if p.current == nil && !time.Now().Before(p.retryAt) {
		settled, settle := context.WithTimeout(context.Background(), registrationWait)
		p.current = &registration{id: randomID(), settled: settled}
		go p.maintain(p.current, settle)
	}
	r := p.current
	p.mu.Unlock()
	if r == nil {
		return ""
	}
	select {
	case <-r.settled.Done():
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !r.accepted {
		return ""
	}
	return r.id
}

// forget makes the next acquisition register again. It leaves the connection open.
func (p *processConnection) forget(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != nil && p.current.id == id {
		p.current = nil
	}
}

// maintain registers, and blocks until the sidecar ends the connection. The blocked
// goroutine keeps the connection reachable, so its finalizer cannot close it.
func (p *processConnection) maintain(r *registration, settle func()) {
	defer settle()
	dialer := net.Dialer{Timeout: requestTimeout, KeepAlive: -1}
	conn, err := dialer.Dial("tcp", net.JoinHostPort(p.url.Hostname(), cmp.Or(p.url.Port(), "80")))
	if err != nil {
		p.forget(r.id)
		return
	}
	status := p.register(conn, r.id)
	p.mu.Lock()
	r.accepted = status == http.StatusOK
	if status/100 == 4 {
		p.retryAt = time.Now().Add(rejectionBackoff)
	}
	p.mu.Unlock()
	if status == http.StatusOK {
		settle()
		_, _ = io.Copy(io.Discard, conn)
	}
	p.forget(r.id)
	// Close with a reset, which the sidecar never takes for the end of the process.
	_ = conn.(*net.TCPConn).SetLinger(0)
	_ = conn.Close()
}

// register returns the status of the response, or 0 if no complete response arrives.
func (p *processConnection) register(conn net.Conn, id string) int {
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	_, err := fmt.Fprintf(conn, "POST %s/processes/%s?port=%d HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\n\r\n",
		p.url.EscapedPath(), id, conn.LocalAddr().(*net.TCPAddr).Port, p.url.Host)
	if err != nil {
		return 0
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil || conn.SetDeadline(time.Time{}) != nil {
		return 0
	}
	return response.StatusCode
}

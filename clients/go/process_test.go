package leasehold_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leasehold.dev/leasehold"
)

type registered struct {
	id   string
	conn *net.TCPConn
}

// processSidecar grants every request, and responds to registrations with one status.
type processSidecar struct {
	url           string
	registrations chan registered
	named         chan string // The process id of each acquisition.
	restarted     atomic.Bool
}

func newProcessSidecar(t *testing.T, status int) *processSidecar {
	s := &processSidecar{registrations: make(chan registered, 16), named: make(chan string, 16)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/pods/"+t.Name()+"/processes/") {
			if !strings.HasSuffix(r.RemoteAddr, ":"+r.URL.Query().Get("port")) {
				t.Errorf("%s does not state the port of %s", r.URL, r.RemoteAddr)
			}
			conn, _, _ := http.NewResponseController(w).Hijack()
			s.registrations <- registered{path.Base(r.URL.Path), conn.(*net.TCPConn)}
			if status != 0 {
				fmt.Fprintf(conn, "HTTP/1.1 %d X\r\nContent-Length: 2\r\n\r\n{}", status)
			}
			return
		}
		if r.Method == http.MethodPost {
			s.named <- r.Header.Get("Leasehold-Process")
			if s.restarted.Swap(false) {
				w.Header().Set("Leasehold-Process-Unknown", r.Header.Get("Leasehold-Process"))
			}
		}
		fmt.Fprintf(w, `{"id":%q,"fence":"1","heldFor":3600}`, r.URL.Query().Get("id"))
	}))
	t.Cleanup(server.Close)
	s.url = server.URL + "/pods/" + t.Name()
	return s
}

// lock uses a lock through a new client, and returns the process id that it named.
func (s *processSidecar) lock(t *testing.T, options ...leasehold.Option) string {
	client, err := leasehold.New(append(options, leasehold.WithURL(s.url))...)
	check(t, err)
	check(t, client.Lock("a").Run(t.Context(), nothing))
	return <-s.named
}

// untilNamed repeats lock, because an acquisition does not wait for a slow registration.
func (s *processSidecar) untilNamed(t *testing.T) (id string) {
	for id == "" {
		id = s.lock(t)
	}
	return id
}

func TestOnlyTheEndOfTheProcessClosesItsConnection(t *testing.T) {
	if url := os.Getenv("CHILD_SIDECAR_URL"); url != "" {
		client, err := leasehold.New(leasehold.WithURL(url))
		check(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		check(t, client.Lock("a").Run(ctx, nothing))
		cancel()
		for range 3 {
			cleaned := make(chan struct{})
			runtime.SetFinalizer(new([64]byte), func(*[64]byte) { close(cleaned) })
			runtime.GC()
			<-cleaned
		}
		fmt.Println("collected")
		_, _ = io.ReadAll(os.Stdin)
		return
	}
	sidecar := newProcessSidecar(t, http.StatusOK)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
	child.Env = append(os.Environ(), "CHILD_SIDECAR_URL="+sidecar.url)
	_, err := child.StdinPipe()
	check(t, err)
	output, err := child.StdoutPipe()
	check(t, err)
	check(t, child.Start())
	if line, _ := bufio.NewReader(output).ReadString('\n'); line != "collected\n" {
		t.Fatalf("the child printed %q", line)
	}
	conn := (<-sidecar.registrations).conn
	check(t, conn.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
	_, err = conn.Read(make([]byte, 1))
	wantError(t, err, os.ErrDeadlineExceeded)

	check(t, child.Process.Kill())
	_ = child.Wait()
	check(t, conn.SetReadDeadline(time.Time{}))
	_, err = conn.Read(make([]byte, 1))
	wantError(t, err, io.EOF)
}

func TestClientsShareOneRegistrationUntilTheSidecarForgetsIt(t *testing.T) {
	sidecar := newProcessSidecar(t, http.StatusOK)
	id := sidecar.untilNamed(t)
	sidecar.restarted.Store(true)
	if again := sidecar.lock(t); again != id {
		t.Errorf("a second client named %q, want %q", again, id)
	}
	next := sidecar.untilNamed(t)
	first, second := <-sidecar.registrations, <-sidecar.registrations
	if first.id != id || second.id != next {
		t.Errorf("registered %s and %s, but named %s and %s", first.id, second.id, id, next)
	}
	check(t, second.conn.CloseWrite())
	if _, err := second.conn.Read(make([]byte, 1)); err == io.EOF {
		t.Error("a live process closed its connection without a reset")
	}
	if sidecar.untilNamed(t) == next {
		t.Error("the id of a closed connection was named again")
	}
}

func TestExplicitHoldAndCustomTransportNameNoProcess(t *testing.T) {
	sidecar := newProcessSidecar(t, http.StatusOK)
	sidecar.untilNamed(t)
	client, err := leasehold.New(leasehold.WithURL(sidecar.url), leasehold.WithDefaultHold(time.Minute))
	check(t, err)
	check(t, client.Lock("a").Run(t.Context(), nothing))
	check(t, client.Election("b").RunOnce(t.Context(), nothing))
	job := client.Job("c", leasehold.Every(time.Hour), time.Minute)
	_, err = job.TryRun(t.Context(), func(context.Context, *leasehold.JobRun) error { return nil })
	check(t, err)
	named := <-sidecar.named + <-sidecar.named + <-sidecar.named
	if named += sidecar.lock(t, leasehold.WithTransport(&http.Transport{})); named != "" {
		t.Errorf("the acquisitions named %q", named)
	}
}

func TestLocksWorkIfTheRegistrationIsRejectedOrHangs(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, 0} {
		sidecar := newProcessSidecar(t, status)
		named := sidecar.lock(t) + sidecar.lock(t)
		if <-sidecar.registrations; named != "" || len(sidecar.registrations) > 0 {
			t.Errorf("status %d: named %q, with %d further registrations", status, named, len(sidecar.registrations))
		}
	}
}

package leasehold_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"leasehold.dev/leasehold"
)

// stubSidecar grants every request with this token, and returns its URL and the
// requests so far, without their ids.
func stubSidecar(t *testing.T, fence string) (url string, requests func() []string) {
	var mu sync.Mutex
	var seen []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.EscapedPath()
		if strings.Contains(path, "/processes/") {
			http.NotFound(w, r)
			return
		}
		if r.Method == http.MethodDelete {
			path = path[:strings.LastIndex(path, "/")]
		}
		if r.Method != http.MethodGet {
			mu.Lock()
			seen = append(seen, r.Method+" "+path)
			mu.Unlock()
		}
		fmt.Fprintf(w, `{"id":%q,"fence":%q,"heldFor":3600,"waited":0}`, r.URL.Query().Get("id"), fence)
	}))
	t.Cleanup(server.Close)
	return server.URL, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

func TestNewRejectsInvalidURLs(t *testing.T) {
	for _, url := range []string{"", "localhost:7117", "127.0.0.1:7117", "ftp://localhost", "http://localhost?a=b"} {
		if _, err := leasehold.New(leasehold.WithURL(url)); !errors.Is(err, leasehold.ErrInvalid) {
			t.Errorf("New(%q) returned %v, want ErrInvalid", url, err)
		}
	}
}

func TestLockServerInURLAppliesOnlyToLocks(t *testing.T) {
	url, requests := stubSidecar(t, "1")
	client, err := leasehold.New(leasehold.WithURL(url + "/pods/uid/servers/orders/"))
	check(t, err)
	check(t, client.Lock("a/b").Run(t.Context(), nothing))
	check(t, client.Server("stock").Lock("c").Run(t.Context(), nothing))
	check(t, client.Election("d").RunOnce(t.Context(), nothing))

	var want []string
	for _, path := range []string{"/servers/orders/locks/a%2Fb", "/servers/stock/locks/c", "/elections/d"} {
		want = append(want, "POST /pods/uid"+path, "DELETE /pods/uid"+path)
	}
	if got := requests(); !slices.Equal(got, want) {
		t.Errorf("got requests %q, want %q", got, want)
	}
}

func TestResponseOfAnotherServerIsNoGrant(t *testing.T) {
	for _, body := range []string{"{}", "<html>", `{"id":"other","fence":"1","heldFor":60}`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		defer server.Close()
		client, err := leasehold.New(leasehold.WithURL(server.URL))
		check(t, err)
		if _, err := client.Lock("a").Acquire(t.Context()); !strings.Contains(fmt.Sprint(err), "a leasehold sidecar?") {
			t.Errorf("for the body %s, Acquire returned %v", body, err)
		}
	}
}

func TestFailedRunStoresTheTypeOfItsErrorButNotItsText(t *testing.T) {
	stored := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			stored <- r.URL.Query().Get("error")
		}
		fmt.Fprintf(w, `{"id":%q,"fence":"1","heldFor":3600}`, r.URL.Query().Get("id"))
	}))
	defer server.Close()
	client, err := leasehold.New(leasehold.WithURL(server.URL), leasehold.WithTransport(&http.Transport{}))
	check(t, err)
	_, cause := strconv.Atoi("secret")
	for want, failure := range map[string]error{
		"*errors.errorString": errors.New("secret"),
		"context.Canceled":    context.Canceled,
		"*strconv.NumError":   fmt.Errorf("key secret: %w", cause),
	} {
		job := client.Job("a", leasehold.Every(time.Hour), time.Minute)
		_, err := job.TryRun(t.Context(), func(context.Context, *leasehold.JobRun) error { return failure })
		wantError(t, err, failure)
		if got := <-stored; got != want {
			t.Errorf("stored %q, want %q", got, want)
		}
	}
}

func TestFenceIsExactAtAnySize(t *testing.T) {
	const text = "115579056352643711041536"
	var large leasehold.Fence
	check(t, json.Unmarshal([]byte(`"`+text+`"`), &large))
	encoded, _ := json.Marshal(large)
	value, _ := large.Value()
	if string(encoded) != `"`+text+`"` || value != text || large.BigInt().String() != text {
		t.Errorf("got %s, %v and %v, want %s", encoded, value, large.BigInt(), text)
	}
	small, err := leasehold.ParseFence("9223372036854775807")
	check(t, err)
	if number, err := small.Int64(); number != 1<<63-1 || err != nil {
		t.Errorf("Int64 returned %d, %v", number, err)
	}
	if small.Compare(large) != -1 {
		t.Errorf("%s is not lower than %s", small, large)
	}
	for _, bad := range []string{"", "-1", "1e3", "1.0", " 1"} {
		if _, err := leasehold.ParseFence(bad); err == nil {
			t.Errorf("ParseFence accepted %q", bad)
		}
	}
}

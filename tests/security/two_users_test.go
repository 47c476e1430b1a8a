package security

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/tests/harness"
)

// These tests go through what requests share. One user must never get what belongs to the other.

const twoUsersCache = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: plain, match: {path: /plain}, pool: up, cache: {enabled: true}}
  - {name: all, pool: up, cache: {enabled: true, stale_while_revalidate: 30s, stale_if_error: 1h}}
`

// TestTwoUsersCookies has each response to a visitor start a session, with a 200 or a 304, in front or in the background.
func TestTwoUsersCookies(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=0")
		w.Header().Set("ETag", `"1"`)
		if visitor := r.Header.Get("X-Visitor"); visitor != "" {
			w.Header().Set("Set-Cookie", visitor)
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("page"))
	})
	w := harness.Start(t, twoUsersCache, map[string]string{"up": up.Addr})
	harness.Fetch(t, "GET", w.URL("/plain"), "")
	harness.Fetch(t, "GET", w.URL("/stale"), "")
	for _, path := range []string{"/new", "/plain", "/stale"} {
		var visitors sync.WaitGroup
		for _, name := range []string{"ann", "bob"} {
			visitors.Go(func() {
				for i := range 20 {
					want := fmt.Sprint(name, "=", i)
					resp, body, err := harness.TryFetch(harness.PlainClient, "GET", w.URL(path), "", "X-Visitor: "+want)
					if err != nil {
						t.Error(err)
						return
					}
					if path == "/stale" { // The server's response goes to nobody.
						want = ""
					}
					if got := strings.Join(resp.Header.Values("Set-Cookie"), ","); got != want || body != "page" {
						t.Errorf("%s: %s gets %q with the cookie %q, want the page with %q", path, name, body, got, want)
					}
				}
			})
		}
		visitors.Wait()
	}
}

var userFields = []string{"Cookie", "Authorization", "X-Api-Key"}

// TestTwoUsersStaleFiles serves each user's own file with the headers of Express's sendFile.
func TestTwoUsersStaleFiles(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		user := r.Header.Get(r.URL.Path[1:])
		w.Header().Set("Cache-Control", "public, max-age=0")
		w.Header().Set("ETag", `W/"3-1"`) // the same size and date
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(user))
	})
	w := harness.Start(t, twoUsersCache, map[string]string{"up": up.Addr})
	for _, field := range userFields {
		for _, user := range []string{"ann", "ann", "bob", "ann"} {
			if _, got := harness.Fetch(t, "GET", w.URL("/"+field), "", field+": "+user); got != user {
				t.Errorf("%s: %s gets the file of %q", field, user, got)
			}
		}
	}
	up.Kill()
	for _, field := range userFields {
		if resp, got := harness.Fetch(t, "GET", w.URL("/"+field), "", field+": bob"); resp.StatusCode < 500 {
			t.Errorf("%s: while the server is down, bob gets %s with %q, want an error", field, resp.Status, got)
		}
	}
}

func TestTwoUsersDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	hangs := make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		user := r.Header.Get(r.URL.Path[1:])
		if user == "ann" {
			hangs <- struct{}{}
			<-r.Context().Done()
		}
		w.Header().Set("Cache-Control", "private")
		io.WriteString(w, user)
	})
	w := harness.Start(t, twoUsersCache, map[string]string{"up": up.Addr})
	for _, field := range userFields {
		harness.NoError(t, harness.Dial(t, w.Addr("web")).Send(fmt.Sprintf("GET /%s HTTP/1.1\r\nHost: a\r\n%[1]s: ann\r\n\r\n", field)))
		<-hangs
		if _, got := harness.Fetch(t, "GET", w.URL("/"+field), "", "Host: a", field+": bob"); got != "bob" {
			t.Errorf("%s: beside ann's slow request, bob gets %q, want his page", field, got)
		}
	}
}

// connectionValue returns a variable that all requests of a connection share.
func connectionValue(r *http.Request) *atomic.Value {
	return r.Context().Value(harness.ConnectionKey{}).(*atomic.Value)
}

func TestTwoUsersWindowsLogin(t *testing.T) {
	t.Parallel()
	up := harness.ServeBothProtocols(t, func(w http.ResponseWriter, r *http.Request) {
		user := connectionValue(r)
		if login := r.Header.Get("Authorization"); login != "" {
			user.Store(login)
		}
		if user.Load() == nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: http1, endpoints: [{address: "@up"}]}
  - {name: h2c, protocol: h2c, endpoints: [{address: "@up"}]}
routes:
  - {name: http1, match: {path: /http1}, pool: http1, mirror: {pool: h2c, percent: 100%}}
  - {name: h2c, match: {path: /h2c}, pool: h2c}
  - {name: forward, respond: {body: ok}, auth: {require: [forward], forward: {url: "http://@up/"}}}
`, map[string]string{"up": up})
	balancer := harness.H2(t) // Both users arrive on one connection.
	for _, path := range []string{"/http1", "/h2c", "/forward"} {
		expect := func(want int, fields ...string) {
			t.Helper()
			resp, _, err := harness.TryFetch(balancer, "GET", w.URL(path), "", fields...)
			harness.NoError(t, err)
			if resp.StatusCode != want {
				t.Errorf("%s with %q gets %s, want %d", path, fields, resp.Status, want)
			}
		}
		expect(401)
		for _, scheme := range []string{"NTLM", "Negotiate"} {
			expect(200, "Authorization: "+scheme+" YW5u")
			expect(401)
		}
	}
}

func TestTwoUsersCachedForwardAuth(t *testing.T) {
	t.Parallel()
	var sessions atomic.Int64
	service := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		user := r.Header.Get("Cookie") + r.Header.Get("Authorization")
		if user == "" {
			user = fmt.Sprint("guest=", sessions.Add(1))
			w.Header().Set("Set-Cookie", user)
		}
		w.Header().Set("X-User", user)
	})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=600")
		io.WriteString(w, r.Header.Get("X-User"))
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - name: all
    pool: up
    cache: {enabled: true}
    auth: {require: [forward], forward: {url: "http://@service/", cache: 1m, response_headers: [X-User]}}
`, map[string]string{"up": up.Addr, "service": service.Addr})
	for _, field := range []string{"Cookie", "Authorization"} {
		for _, user := range []string{"ann", "bob", "ann", "bob"} {
			if _, got := harness.Fetch(t, "GET", w.URL("/"), "", field+": "+user); got != user {
				t.Errorf("%s: %s is served as %q", field, user, got)
			}
		}
	}
	if calls := service.Hits.Load(); calls != 4 {
		t.Errorf("the service got %d calls for 4 credentials, want one for each", calls)
	}
	for _, want := range []string{"guest=1", "guest=2"} {
		if resp, got := harness.Fetch(t, "GET", w.URL("/"), ""); got != want || resp.Header.Get("Set-Cookie") != want {
			t.Errorf("a new visitor is served as %q with the cookie %q, want %q", got, resp.Header.Get("Set-Cookie"), want)
		}
	}
}

// TestTwoUsersBuffers sends bodies of all sizes through reused connections, streams and buffers. Ann leaves half of her
// responses unread.
func TestTwoUsersBuffers(t *testing.T) {
	t.Parallel()
	up := harness.ServeBothProtocols(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		w.Header()["Set-Cookie"] = r.Header["Cookie"]
		w.Write(body)
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: http1, endpoints: [{address: "@up"}]}
  - {name: h2c, protocol: h2c, endpoints: [{address: "@up"}]}
routes:
  - {name: http1, match: {path: /http1}, pool: http1}
  - {name: h2c, match: {path: /h2c}, pool: h2c}
  - {name: buffered, match: {path: /buffered}, pool: http1, buffer_requests: true}
  - {name: json, pool: http1, request: {json: {remove: [none]}}, response: {json: {remove: [none]}}}
`, map[string]string{"up": up})
	post := func(client *http.Client, path, user string, size int, reads bool) {
		body := `{"user":"` + strings.Repeat(user, size) + `"}`
		req, _ := http.NewRequest("POST", w.URL(path), strings.NewReader(body))
		req.Header = http.Header{"Cookie": {user}, "Content-Type": {"application/json"}}
		resp, err := client.Do(req)
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		if !reads {
			return
		}
		got, err := io.ReadAll(resp.Body)
		if cookies := strings.Join(resp.Header["Set-Cookie"], ","); string(got) != body || cookies != user {
			t.Errorf("%s: %s sent %d bytes, and gets %d with the cookie %q (%v): %.60s", path, user, len(body), len(got), cookies, err, got)
		}
	}
	var users sync.WaitGroup
	for _, client := range []*http.Client{harness.PlainClient, harness.H2(t)} {
		for _, path := range []string{"/http1", "/h2c", "/buffered", "/json"} {
			for _, user := range []string{"ann", "bob"} {
				users.Go(func() {
					sizes := []int{90_000, 1, 15_000, 300, 4000}
					for i := range 20 {
						post(client, path, user, sizes[i%len(sizes)], user == "bob" || i%2 == 0)
					}
				})
			}
		}
	}
	users.Wait()
}

package harness

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// PlainClient opens a connection per request, so that no test leaves an idle one behind.
var PlainClient = &http.Client{
	Timeout:       10 * time.Second,
	Transport:     &http.Transport{DisableKeepAlives: true, DisableCompression: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// SlowClient is for calls that take seconds of CPU, which a busy machine stretches beyond PlainClient's timeout.
var SlowClient = &http.Client{Timeout: 2 * time.Minute, Transport: PlainClient.Transport}

// H2 returns a client that speaks HTTP/2 in clear text.
func H2(t testing.TB) *http.Client {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	tr := &http.Transport{Protocols: p, DisableCompression: true}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: 20 * time.Second}
}

const JSONHeader = "Content-Type: application/json"

// Fetch sends one request with fields given as "Name: value" and returns the response with its body read.
func Fetch(t testing.TB, method, url, body string, fields ...string) (*http.Response, string) {
	t.Helper()
	resp, text, err := TryFetch(PlainClient, method, url, body, fields...)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return resp, text
}

func TryFetch(c *http.Client, method, url, body string, fields ...string) (*http.Response, string, error) {
	var rd io.Reader
	if body != "" {
		rd = strings.NewReader(body)
	}
	req, err := http.NewRequest(method, url, rd)
	if err != nil {
		return nil, "", err
	}
	for _, f := range fields {
		name, value, _ := strings.Cut(f, ": ")
		if strings.EqualFold(name, "host") {
			req.Host = value
		}
		req.Header.Add(name, value)
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp, string(b), err
}

// ReasonOf is the first token of Weir-Reason.
func ReasonOf(resp *http.Response) string {
	token, _, _ := strings.Cut(resp.Header.Get("Weir-Reason"), ";")
	return token
}

// Violated is the policy that Weir-Reason names.
func Violated(resp *http.Response) string {
	m := regexp.MustCompile(`^limited; policy="(.*)"$`).FindStringSubmatch(resp.Header.Get("Weir-Reason"))
	if m == nil {
		return ""
	}
	return m[1]
}

// Left is what RateLimit says a policy has left, -1 if it does not name it.
func Left(resp *http.Response, policy string) int {
	return Number(strings.Join(resp.Header.Values("RateLimit"), ", "), regexp.QuoteMeta(`"`+policy+`"`)+`;r=(\d+)`)
}

// Number is the first group of a pattern in text, -1 if it does not match.
func Number(text, pattern string) int {
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		return -1
	}
	n, err := strconv.Atoi(m[1])
	if err != nil {
		return -1
	}
	return n
}

// Seen is a response's status, fields and body as one text.
type Seen struct {
	T    *testing.T
	Text string
}

func (s Seen) Has(parts ...string) Seen {
	s.T.Helper()
	for _, part := range parts {
		if !strings.Contains(s.Text, part) {
			s.T.Errorf("%q is missing in:\n%s", part, s.Text)
		}
	}
	return s
}

func (s Seen) Lacks(parts ...string) Seen {
	s.T.Helper()
	for _, part := range parts {
		if strings.Contains(s.Text, part) {
			s.T.Errorf("%q must not be in:\n%s", part, s.Text)
		}
	}
	return s
}

func See(t *testing.T, client *http.Client, method, url string, fields ...string) Seen {
	t.Helper()
	resp, body, err := TryFetch(client, method, url, "", fields...)
	NoError(t, err)
	var head strings.Builder
	NoError(t, resp.Header.Write(&head))
	return Seen{t, fmt.Sprintf("status %d\n%s\n%s", resp.StatusCode, head.String(), body)}
}

// Send makes a request that follows no redirect.
func (w *Weir) Send(t *testing.T, method, path string, fields ...string) Seen {
	t.Helper()
	client := *PlainClient
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return See(t, &client, method, w.URL(path), fields...)
}

// AwaitStatus waits until weir status says text, or with shown false until it no longer does.
func (w *Weir) AwaitStatus(text string, shown bool) {
	w.T.Helper()
	Eventually(w.T, 20*time.Second, fmt.Sprintf("weir status shows %q: %v", text, shown), func() bool {
		out, _ := exec.Command(Bin, "status", "--admin", w.AdminURL("")).CombinedOutput() // it exits with 1 for trouble
		return strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) == shown
	})
}

// Get sends a GET on a connection of its own, and does not wait for the response.
func (w *Weir) Get(t *testing.T, path string, fields ...string) *Raw {
	return Dial(t, w.Addr("web")).SendGet(path, fields...)
}

// Gets returns the status and the reason of a request that a trusted proxy forwards for client.
func (w *Weir) Gets(path, client string, fields ...string) string {
	w.T.Helper()
	resp, _ := Fetch(w.T, "GET", w.URL(path), "", append(fields, "X-Forwarded-For: "+client)...)
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", ReasonOf(resp)))
}

func (w *Weir) ExpectGets(want, path, client string, fields ...string) {
	w.T.Helper()
	if got := w.Gets(path, client, fields...); got != want {
		w.T.Errorf("%s from %s with %q: %s, want %s", path, client, fields, got, want)
	}
}

func (w *Weir) AsTenant(t *testing.T, tenant, path string, status int) string {
	t.Helper()
	c := Dial(t, w.Addr("web"))
	r := c.Ask("GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\nX-Tenant: " + tenant + "\r\n\r\n")
	_, _ = c.Br.WriteTo(io.Discard) // The gateway records the usage after the response, and then closes the connection.
	if r.Status != status {
		t.Fatalf("%s as %q: %d %s", path, tenant, r.Status, r.Body)
	}
	return string(r.Body)
}

func KeyHashOf(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

func KeyIDOf(key string) string { return KeyHashOf(key)[:12] }

// StatusWithKey returns the status of a request with an API key, or 0.
func (w *Weir) StatusWithKey(key string) int {
	resp, _, err := TryFetch(w.Client(), "GET", w.URL("/"), "", "X-Api-Key: "+key)
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

func (w *Weir) KeyGets(t *testing.T, status int, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if got := w.StatusWithKey(key); got != status {
			t.Errorf("the key %s gets %d, want %d", KeyIDOf(key), got, status)
		}
	}
}

// PassesWithKey returns how many of n requests pass, when they go to the gateways in turn.
func PassesWithKey(t *testing.T, key, path string, n int, gateways ...*Weir) (passed int) {
	t.Helper()
	for i := range n {
		resp, body := Fetch(t, "GET", gateways[i%len(gateways)].URL(path), "", "X-Api-Key: "+key)
		if resp.StatusCode == http.StatusOK {
			passed++
		} else if resp.StatusCode != http.StatusTooManyRequests {
			t.Fatalf("%d %s", resp.StatusCode, body)
		}
	}
	return passed
}

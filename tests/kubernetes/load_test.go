//go:build linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	loadClients = 8 // half of them keep their connections
	loadPause   = time.Second / 6
	maxLoadTime = 10 * time.Minute
)

var errLimited = errors.New("429 Too Many Requests")

// post sends a request that no client or gateway may repeat, and returns its RateLimit field. Any status but 200 is an error.
func post(transport http.RoundTripper, url, tenant string) (rateLimit string, err error) {
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader("x"))
	if err != nil {
		return "", err
	}
	request.Header.Set("X-Tenant", tenant)
	client := http.Client{Transport: transport, Timeout: 20 * time.Second}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		_, err = io.Copy(io.Discard, response.Body)
	case http.StatusTooManyRequests:
		err = errLimited
	default:
		err = fmt.Errorf("%s: %s", response.Status, response.Header.Get("Weir-Reason"))
	}
	return response.Header.Get("RateLimit"), err
}

// url returns the address of the release's Service, so that requests need no look-up.
func (r *release) url() string {
	addresses, err := net.LookupHost(r.host("weir"))
	must(r.t, err)
	return "http://" + addresses[0]
}

// spend sends requests one by one, each on a new connection and so to any gateway. It returns how many have passed.
func spend(t *testing.T, url, tenant string, requests int) (passed int) {
	t.Helper()
	for range requests {
		if _, err := post(newConnections, url, tenant); err == nil {
			passed++
		} else if !errors.Is(err, errLimited) {
			t.Fatal(err)
		}
	}
	return passed
}

// load is steady traffic, of which every request must pass.
type load struct {
	stop func() // waits for the requests in flight

	mu       sync.Mutex
	passed   int
	failures []string // since the last step
}

func startLoad(t *testing.T, url, tenant string) *load {
	ctx, cancel := context.WithTimeout(t.Context(), maxLoadTime)
	var clients sync.WaitGroup
	l := &load{stop: func() {
		cancel()
		clients.Wait()
	}}
	t.Cleanup(l.stop)
	for i := range loadClients {
		transport := &http.Transport{DisableKeepAlives: i%2 == 0}
		clients.Go(func() {
			defer transport.CloseIdleConnections()
			for ; ctx.Err() == nil; time.Sleep(loadPause) {
				_, err := post(transport, url, tenant)
				l.record(err)
			}
		})
	}
	return l
}

func (l *load) record(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failures = append(l.failures, time.Now().Format("15:04:05.000 ")+err.Error())
	} else {
		l.passed++
	}
}

// during runs a step, which must lose no request.
func (l *load) during(t *testing.T, name string, step func()) {
	t.Helper()
	l.mu.Lock()
	before := l.passed
	l.mu.Unlock()
	began := time.Now()
	step()

	l.mu.Lock()
	defer l.mu.Unlock()
	t.Logf("%s: %d requests passed and %d failed, in %v", name, l.passed-before, len(l.failures), time.Since(began).Round(time.Second))
	if len(l.failures) > 0 || l.passed == before {
		t.Errorf("%s loses requests:\n%s", name, strings.Join(l.failures[:min(10, len(l.failures))], "\n"))
	}
	l.failures = nil
}

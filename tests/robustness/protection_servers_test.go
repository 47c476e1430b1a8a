package robustness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// callReasonHeader carries the reason why a page's call failed to the page's client.
const callReasonHeader = "Call-Reason"

// arm is one half of a trial: a gateway with its own servers and connections.
type arm struct {
	trial       *trial
	history     *history // the trial's clock
	isProtected bool

	gateway     *gateway
	inner       string // address of the listener for service calls
	shop, stock *sleepingServer
	calls       *http.Transport
	clients     map[int]*http.Transport
	results     []result // in the order of trial.requests
}

// result is how a request ended.
type result struct {
	span
	reason string // of the failure, or empty if the request was served
	inCall bool   // whether one of the page's calls failed
}

func (r result) isServed() bool { return r.reason == "" }

// sleepingServer has a fixed number of workers, and a backlog without a limit. It stops working for a client that has left.
type sleepingServer struct {
	*httptest.Server
	pool    string
	workers chan struct{}
}

// startArm starts the servers and the gateway. The servers read the history only once requests arrive.
func startArm(t *testing.T, tr *trial, h *history, dir string, isProtected bool) *arm {
	binary, err := currentBinary()
	must(t, err)
	a := &arm{trial: tr, history: h, isProtected: isProtected, inner: freeAddr(t)}
	a.results = make([]result, len(tr.requests))
	a.calls = transportFrom(t, 1)
	a.clients = map[int]*http.Transport{}
	for _, r := range tr.requests {
		if a.clients[r.client] == nil {
			a.clients[r.client] = transportFrom(t, r.client)
		}
	}
	a.shop = a.startServer(t, "shop", tr.shopWorkers, a.servePage)
	a.stock = a.startServer(t, "stock", tr.stockWorkers, a.serveCall)

	g := &gateway{name: filepath.Base(dir), dir: dir, web: freeAddr(t), admin: freeAddr(t), binary: binary}
	a.gateway = g
	must(t, os.Mkdir(dir, 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(tr.config(a)), 0o600))
	g.launch(t)
	t.Cleanup(func() {
		_ = g.cmd.Process.Kill() // It may have ended already.
		<-g.exited
	})
	g.awaitReady(t)
	return a
}

// transportFrom returns a transport whose connections come from 127.0.0.host.
func transportFrom(t *testing.T, host int) *http.Transport {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(host))}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func (a *arm) startServer(t *testing.T, pool string, workers int, serve func(http.ResponseWriter, *http.Request, *page)) *sleepingServer {
	s := &sleepingServer{pool: pool, workers: make(chan struct{}, workers)}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := a.trial.page(strings.TrimPrefix(r.URL.Path, "/"))
		if p == nil {
			http.NotFound(w, r)
			return
		}
		select {
		case s.workers <- struct{}{}:
			defer func() { <-s.workers }()
		case <-r.Context().Done():
			return
		}
		a.awaitEndOfPause(r.Context(), pool)
		serve(w, r, p)
		a.awaitEndOfPause(r.Context(), pool)
	}))
	t.Cleanup(s.Close)
	return s
}

func (a *arm) awaitEndOfPause(ctx context.Context, pool string) {
	pause := a.trial.during
	if now := a.history.now(); pool == a.trial.pausedPool && now >= pause.from {
		sleep(ctx, pause.to-now)
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (a *arm) serveCall(_ http.ResponseWriter, r *http.Request, p *page) {
	sleep(r.Context(), p.callTime)
}

// servePage fails if one of its calls does. It passes the baggage on, as OpenTelemetry does.
func (a *arm) servePage(w http.ResponseWriter, r *http.Request, p *page) {
	for range p.rounds {
		reasons := make([]string, p.fanOut)
		var calls sync.WaitGroup
		for i := range reasons {
			calls.Go(func() {
				header := http.Header{"Baggage": r.Header["Baggage"]}
				reasons[i] = fetch(r.Context(), a.calls, "http://"+a.inner+"/"+p.name, header).reason
			})
		}
		calls.Wait()
		if reason := cmp.Or(reasons...); reason != "" {
			w.Header().Set(callReasonHeader, reason)
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
	}
	sleep(r.Context(), p.work)
}

// send sends the trial's request i, and records its result.
func (a *arm) send(i int) {
	r := a.trial.requests[i]
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(r.timeout, patientTimeout))
	defer cancel()
	header := http.Header{"X-Tenant": {fmt.Sprint("tenant-", r.client)}}
	if r.deadline > 0 {
		header.Set("X-Request-Timeout", fmt.Sprintf("%dms", r.deadline.Milliseconds()))
	}
	sent := a.history.now()
	a.results[i] = fetch(ctx, a.clients[r.client], "http://"+a.gateway.web+"/"+r.page.name, header)
	a.results[i].span = span{sent, a.history.now()}
}

// fetch sends a GET, and returns its result without the times.
func fetch(ctx context.Context, transport *http.Transport, url string, header http.Header) result {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return result{reason: err.Error()}
	}
	req.Header = header
	resp, err := transport.RoundTrip(req)
	if errors.Is(err, context.DeadlineExceeded) {
		return result{reason: "the client's timeout"}
	}
	if err != nil {
		return result{reason: err.Error()}
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // Only errors have a body.
	if resp.StatusCode == http.StatusOK {
		return result{}
	}
	if reason := resp.Header.Get(callReasonHeader); reason != "" {
		return result{reason: reason, inCall: true}
	}
	reason, _, _ := strings.Cut(resp.Header.Get("Weir-Reason"), ";")
	return result{reason: cmp.Or(reason, resp.Status)}
}

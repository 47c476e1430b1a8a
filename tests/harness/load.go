package harness

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Load sends GETs at a steady rate until stop.
type Load struct {
	Cancel context.CancelFunc
	Wg     sync.WaitGroup

	mu     sync.Mutex
	total  int
	Status map[string]int // "200", "503 no_endpoint", "error: …"
	Worst  map[string]time.Duration
	times  []time.Duration
}

func (l *Load) Send(c *http.Client, method, url string) {
	start := time.Now()
	resp, _, err := TryFetch(c, method, url, "")
	took := time.Since(start)
	key := "error: "
	if err != nil {
		key += err.Error()
		if i := strings.LastIndex(key, ": "); i > 8 {
			key = "error: " + key[i+2:]
		}
	} else {
		key = fmt.Sprint(resp.StatusCode)
		if r := ReasonOf(resp); r != "" {
			key += " " + r
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total++
	l.Status[key]++
	l.Worst[key] = max(l.Worst[key], took)
	l.times = append(l.times, took)
}

// Stop ends the load and returns how many requests there were, how many had no 200, and what they had.
func (l *Load) Stop() (total, failed int, seen string) {
	l.Cancel()
	l.Wg.Wait()
	return l.Sofar()
}

func (l *Load) Sofar() (total, failed int, seen string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var parts []string
	for k, n := range l.Status {
		parts = append(parts, fmt.Sprintf("%d × %s (worst %v)", n, k, l.Worst[k].Round(time.Millisecond)))
	}
	sort.Strings(parts)
	return l.total, l.total - l.Status["200"], strings.Join(parts, ", ")
}

// Quantile is the q-th quantile of the times so far.
func (l *Load) Quantile(q float64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.times) == 0 {
		return 0
	}
	sorted := append([]time.Duration(nil), l.times...)
	sort.Slice(sorted, func(i, j int) bool { return sorted[i] < sorted[j] })
	return sorted[int(q*float64(len(sorted)-1))]
}

// StartLoad sends rate requests per second from as many keep-alive connections as workers.
func StartLoad(url string, workers, rate int) *Load { return StartLoadIn(nil, url, workers, rate) }

// StartLoadIn is StartLoad in a space.
func StartLoadIn(in *Space, url string, workers, rate int) *Load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &Load{Cancel: cancel, Status: map[string]int{}, Worst: map[string]time.Duration{}}
	tr := &http.Transport{MaxIdleConnsPerHost: workers, MaxConnsPerHost: workers}
	tr.DialContext = func(_ context.Context, network, addr string) (net.Conn, error) {
		return in.Dial(network, addr, 15*time.Second)
	}
	client := &http.Client{Transport: tr, Timeout: 15 * time.Second, CheckRedirect: PlainClient.CheckRedirect}
	for i := range workers {
		l.Wg.Go(func() {
			every := time.Duration(workers) * time.Second / time.Duration(rate)
			tick := time.NewTicker(every)
			defer tick.Stop()
			time.Sleep(every * time.Duration(i) / time.Duration(workers))
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
					l.Send(client, "GET", url)
				}
			}
		})
	}
	context.AfterFunc(ctx, func() { l.Wg.Wait(); tr.CloseIdleConnections() })
	return l
}

// SpendAt asks n times, all at once, at several gateways in turn, and returns how many were let in. Any answer but 200 and 429 is an error.
func SpendAt(t *testing.T, n int, user string, gateways ...*Weir) int {
	t.Helper()
	var ok atomic.Int64
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			resp, _, err := TryFetch(PlainClient, "GET", "http://"+gateways[i%len(gateways)].Vars["web"]+"/", "", "X-User: "+user)
			switch {
			case err != nil:
				t.Error(err)
			case resp.StatusCode == 200:
				ok.Add(1)
			case resp.StatusCode != 429:
				t.Errorf("status %d", resp.StatusCode)
			}
		})
	}
	all.Wait()
	return int(ok.Load())
}

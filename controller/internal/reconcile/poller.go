package reconcile

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"weir/controller/internal/translate"
	"weir/controller/internal/workload"
	"weir/internal/config/bundle"
)

const (
	pollTick    = 50 * time.Millisecond
	maxPollGap  = 5 * time.Second
	pollTimeout = 2 * time.Second
	maxReport   = 4 << 10
)

// poller asks pods which configuration they run. It asks only those that have not yet reported the newest one.
type poller struct {
	fetch   func(ctx context.Context, ip string) (bundle.Report, error)
	changed func()

	mu   sync.Mutex
	pods map[types.UID]*polledPod
}

type polledPod struct {
	ip       string
	report   bundle.Report
	wanted   string    // It is the revision that the pod should run.
	since    time.Time // That revision was written then.
	lagsFrom time.Time // The pod was last up to date then.
	due      time.Time
	isAsking bool
}

func newPoller(fetch func(context.Context, string) (bundle.Report, error), changed func()) *poller {
	return &poller{fetch: fetch, changed: changed}
}

// reports returns what each pod has last reported.
func (p *poller) reports() map[types.UID]bundle.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	reports := make(map[types.UID]bundle.Report, len(p.pods))
	for uid, pod := range p.pods {
		reports[uid] = pod.report
	}
	return reports
}

// follow replaces the pods to ask.
func (p *poller) follow(fleets []translate.Fleet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pods := map[types.UID]*polledPod{}
	for _, fleet := range fleets {
		for _, object := range fleet.Pods {
			pod := p.pods[object.UID]
			if pod == nil {
				pod = &polledPod{ip: object.Status.PodIP}
			}
			if pod.wanted != fleet.Revision {
				if pod.report.Applied == pod.wanted {
					pod.lagsFrom = time.Now()
				}
				pod.wanted = fleet.Revision
				pod.since = time.Now()
				pod.due = pod.since
			}
			pods[object.UID] = pod
		}
	}
	p.pods = pods
}

// isLoading reports whether some pod has only just fallen behind, given its report. A pod that lags for longer doesn't count.
func (p *poller) isLoading(reports map[types.UID]bundle.Report) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for uid, pod := range p.pods {
		hasAnswered := reports[uid].Applied == pod.wanted || reports[uid].Rejected == pod.wanted
		if !hasAnswered && time.Since(pod.lagsFrom) < maxStatusDelay {
			return true
		}
	}
	return false
}

// run polls until ctx ends.
func (p *poller) run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for tick := time.Tick(pollTick); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		for _, pod := range p.takeDue() {
			calls.Go(func() { p.ask(ctx, pod) })
		}
	}
}

func (p *poller) takeDue() (due []*polledPod) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pod := range p.pods {
		if pod.report.Applied != pod.wanted && !pod.isAsking && !time.Now().Before(pod.due) {
			pod.isAsking = true
			due = append(due, pod)
		}
	}
	return due
}

func (p *poller) ask(ctx context.Context, pod *polledPod) {
	report, err := p.fetch(ctx, pod.ip)
	p.mu.Lock()
	pod.isAsking = false
	// The longer a pod has lagged, the less often it is asked.
	pod.due = time.Now().Add(min(time.Since(pod.since)/4, maxPollGap))
	isNew := err == nil && report != pod.report
	if isNew {
		pod.report = report
	}
	p.mu.Unlock()
	if isNew {
		p.changed()
	}
}

// podClient uses no proxy and follows no redirect, since the Gateway's owner can put any program behind a pod's labels.
var podClient = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true},
	Timeout:       pollTimeout,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func fetchReport(ctx context.Context, ip string) (report bundle.Report, err error) {
	url := "http://" + net.JoinHostPort(ip, strconv.Itoa(workload.ProbePort)) + bundle.ReportPath
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return report, err
	}
	response, err := podClient.Do(request)
	if err != nil {
		return report, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return report, fmt.Errorf("GET %s: %s", url, response.Status)
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxReport)).Decode(&report)
	return report, err
}

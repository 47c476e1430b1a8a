package loadgen

import (
	"net/http"
	"slices"
	"time"
)

// Counts says what became of requests. Sent is the sum of the other fields.
type Counts struct {
	Sent     int `json:"sent"`
	Admitted int `json:"admitted"` // status below 400
	Limited  int `json:"limited"`  // 429, or another status with Weir-Reason: limited
	Shed     int `json:"shed"`     // 503 from a gateway that has no room, by its Weir-Reason
	Other    int `json:"other"`    // any other status
	Failed   int `json:"failed"`   // no complete response
}

var shedReasons = []string{"shed", "queue_full", "queue_timeout", "preempted"}

func (c *Counts) add(s *sample) {
	c.Sent++
	switch {
	case s.failure != "":
		c.Failed++
	case s.status == http.StatusTooManyRequests || s.reason == "limited":
		c.Limited++
	case s.status < http.StatusBadRequest:
		c.Admitted++
	case slices.Contains(shedReasons, s.reason):
		c.Shed++
	default:
		c.Other++
	}
}

// Group describes the requests of one tenant, one URL or the whole run.
type Group struct {
	Counts
	Bytes           int64     `json:"bytes"`            // of response bodies
	Latency         Histogram `json:"latency"`          // from the time a request was due until it ended, failures included
	AdmittedLatency Histogram `json:"admitted_latency"` // the same, for admitted requests only
}

func (g *Group) add(s *sample) {
	before := g.Admitted
	g.Counts.add(s)
	g.Bytes += s.bytes
	g.Latency.add(s.ended - s.due)
	if g.Admitted > before {
		g.AdmittedLatency.add(s.ended - s.due)
	}
}

// Second counts the requests that ended in one second of the run.
type Second struct {
	At int `json:"second"` // from 0
	Counts
}

// Result is what the clients saw.
type Result struct {
	Group
	Rate           float64 `json:"asked_rate"`      // 0 if unpaced
	SendingSeconds float64 `json:"sending_seconds"` // without the wait for the last responses
	Interrupted    bool    `json:"interrupted"`
	Abandoned      int     `json:"abandoned"` // in progress at the interruption; not part of Sent
	Late           int     `json:"late"`      // sent more than lateAfter behind schedule
	Unsent         int     `json:"unsent"`    // due, but still waiting when the run ended
	Saturated      bool    `json:"saturated"` // a request had to wait for a connection
	KeptRate       bool    `json:"kept_rate"` // at most 1% of the requests were late or unsent

	Seconds  []Second           `json:"seconds"`
	URLs     map[string]*Group  `json:"urls"`
	Tenants  map[string]*Group  `json:"tenants"`
	Keys     map[string]*Counts `json:"keys"`
	Statuses map[int]int        `json:"statuses"`
	Reasons  map[string]int     `json:"reasons"`    // by the first word of Weir-Reason
	Refusals map[string]int     `json:"refused_by"` // by the policy that Weir-Reason names
	Errors   map[string]int     `json:"errors"`

	Allowance *Allowance `json:"allowance,omitempty"`
}

const lateAfter = 50 * time.Millisecond

// maxLabels bounds the maps whose keys a server chooses.
const maxLabels = 1000

// sample is one finished request. Times count from the start of the run.
type sample struct {
	caller
	url               string
	due, began, ended time.Duration
	status            int
	bytes             int64
	reason, refusedBy string
	failure           string
}

func newResult(o *Options) Result {
	r := Result{
		URLs: map[string]*Group{}, Tenants: map[string]*Group{}, Keys: map[string]*Counts{},
		Statuses: map[int]int{}, Reasons: map[string]int{}, Refusals: map[string]int{}, Errors: map[string]int{},
	}
	if !o.Unpaced {
		r.Rate = o.Rate
	}
	for _, t := range o.Tenants {
		entry(r.Tenants, t.Name)
	}
	return r
}

func (r *Result) add(s *sample) {
	r.Group.add(s)
	r.second(int(s.ended / time.Second)).add(s)
	r.URLs[s.url].add(s)
	if s.tenant != "" {
		r.Tenants[s.tenant].add(s)
	}
	if s.key != "" {
		entry(r.Keys, s.key).add(s)
	}
	if s.failure == "" {
		r.Statuses[s.status]++
	}
	if s.began-s.due > lateAfter {
		r.Late++
	}
	countLabel(r.Errors, s.failure)
	countLabel(r.Reasons, s.reason)
	countLabel(r.Refusals, s.refusedBy)
}

func (r *Result) second(at int) *Second {
	for len(r.Seconds) <= at {
		r.Seconds = append(r.Seconds, Second{At: len(r.Seconds)})
	}
	return &r.Seconds[at]
}

func countLabel(counts map[string]int, label string) {
	if label == "" {
		return
	}
	if len(counts) >= maxLabels && counts[label] == 0 {
		label = "others"
	}
	counts[label]++
}

// entry returns m[key], which it creates if necessary.
func entry[K comparable, V any](m map[K]*V, key K) *V {
	v := m[key]
	if v == nil {
		v = new(V)
		m[key] = v
	}
	return v
}

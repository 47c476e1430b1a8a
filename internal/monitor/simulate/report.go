package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/limiter"
)

// Report is what the limits would have done.
type Report struct {
	Requests int `json:"requests"`
	Totals
	AllClients     int       `json:"all_clients"`
	AllGoodClients int       `json:"all_good_clients"`
	From           time.Time `json:"from"`
	To             time.Time `json:"to"`
	Policies       []Policy  `json:"policies"`
	Clients        []Client  `json:"clients"` // those with refusals, most first
	StepSeconds    int64     `json:"step_seconds"`
	Timeline       []Period  `json:"timeline"`
	WhatIf         []Outcome `json:"what_if"`
	Warnings       []string  `json:"warnings"`
	Source         *Source   `json:"read,omitempty"`
}

// Totals sums up one replay.
type Totals struct {
	Refused         int   `json:"refused"`
	RefusedAnswered int   `json:"refused_answered"` // had been answered well
	RefusedClients  int   `json:"refused_clients"`
	GoodClients     int   `json:"good_clients"` // with a refusal
	Delayed         int   `json:"delayed"`
	LongestWaitMS   int64 `json:"longest_wait_ms"`
	Tagged          int   `json:"tagged"`
}

// Outcome is the result with every limit and burst multiplied by Factor.
type Outcome struct {
	Factor float64 `json:"factor"`
	Totals
	Clients  []Client `json:"-"`
	Timeline []Period `json:"-"`

	byLimit []int // refusals
}

// Policy is one policy's part in a Report.
type Policy struct {
	Name       string   `json:"name"`
	Allows     string   `json:"allows"` // without overrides
	Dimensions []string `json:"dimensions,omitempty"`
	Requests   int      `json:"requests"` // that it applies to
	Refused    int      `json:"refused"`
}

// Client is one sender's part in a Report.
type Client struct {
	Name    string    `json:"client"`
	Refused int       `json:"refused"`
	First   time.Time `json:"first"`  // refusal
	Policy  string    `json:"policy"` // of that refusal
	What    string    `json:"what,omitempty"`
	Note    string    `json:"note,omitempty"`
	Activity
}

// Activity is what a client did, whatever the limits.
type Activity struct {
	Requests int  `json:"requests"`
	Answered int  `json:"answered"` // well
	Days     int  `json:"days"`     // with requests, in UTC
	Good     bool `json:"good"`

	lastDay int64
}

// Period is one column of the chart.
type Period struct {
	Time     time.Time `json:"time"`
	Requests int       `json:"requests"`
	Refused  int       `json:"refused"`
}

const (
	day         = 24 * time.Hour
	minRequests = 10 // to judge a client
	maxColumns  = 60
)

var errEmpty = errors.New("there are no requests to replay")

func (a *Activity) add(r *Request) {
	if a.Requests++; !r.Failed {
		a.Answered++
	}
	if d := r.At / int64(day); d != a.lastDay || a.Days == 0 {
		a.Days, a.lastDay = a.Days+1, d
	}
}

// served reports whether the client sent enough to be judged, and at least half of it was answered well.
func (a *Activity) served() bool { return a.Requests >= minRequests && 2*a.Answered >= a.Requests }

// brief reports whether the recording is too short to show which clients return.
func (rec *Recording) brief() bool {
	return rec.Requests[len(rec.Requests)-1].At-rec.Requests[0].At < int64(day+time.Hour)
}

// activity sums up each sender, and all. Good clients return on another day: a single visit may be a copy of the whole site.
func (rec *Recording) activity() (each []Activity, all Activity) {
	each = make([]Activity, len(rec.Senders))
	for i := range rec.Requests {
		r := &rec.Requests[i]
		each[rec.Asks[r.Ask].Sender].add(r)
		all.add(r)
	}
	for i := range each {
		each[i].Good = each[i].served() && (each[i].Days > 1 || rec.brief())
	}
	return each, all
}

// Simulate replays the recording with its limits, and with half, twice and four times as much. Times are shown in zone.
func (rec *Recording) Simulate(zone *time.Location) (*Report, error) {
	if len(rec.Requests) == 0 {
		return nil, errEmpty
	}
	rec.sort()
	r := &Report{Requests: len(rec.Requests), AllClients: len(rec.Senders), Warnings: []string{},
		From: time.Unix(0, rec.Requests[0].At).In(zone), To: time.Unix(0, rec.Requests[len(rec.Requests)-1].At).In(zone)}
	r.Warnings = append(r.Warnings, rec.orderWarnings()...)
	each, all := rec.activity()
	for _, a := range each {
		if a.Good {
			r.AllGoodClients++
		}
	}
	timeline, step := rec.timeline(r.From, r.To)
	r.StepSeconds = int64(step / time.Second)
	start := timeline[0].Time.UnixNano()
	var skip []bool
	for _, factor := range []float64{0.5, 1, 2, 4} {
		o := Outcome{Factor: factor, Clients: []Client{}, Timeline: slices.Clone(timeline), byLimit: make([]int, len(rec.Limits))}
		row := make([]int, len(each)) // in o.Clients, from 1
		refused := make([]bool, len(rec.Asks))
		p, err := rec.replay(factor, skip, func(q *Request, limit int) {
			refused[q.Ask] = true
			s := rec.Asks[q.Ask].Sender
			if row[s] == 0 {
				o.Clients = append(o.Clients, Client{Name: rec.Senders[s].Name, What: rec.Senders[s].What, Activity: each[s],
					Note: each[s].note(all.Days), First: time.Unix(0, q.At).In(zone), Policy: rec.Limits[limit].Policy})
				if row[s] = len(o.Clients); each[s].Good {
					o.GoodClients++
				}
			}
			o.Clients[row[s]-1].Refused++
			o.Timeline[uint64(q.At-start)/uint64(step)].Refused++
			o.byLimit[limit]++
			if o.Refused++; !q.Failed {
				o.RefusedAnswered++
			}
		})
		if err != nil {
			return nil, err
		}
		skip = rec.unaffected(refused)
		o.RefusedClients, o.Delayed, o.Tagged, o.LongestWaitMS = len(o.Clients), p.delayed, p.tagged, p.longestWait.Milliseconds()
		slices.SortFunc(o.Clients, func(a, b Client) int { return cmp.Or(b.Refused-a.Refused, cmp.Compare(a.Name, b.Name)) })
		if r.WhatIf = append(r.WhatIf, o); factor == 1 {
			r.Totals, r.Clients, r.Timeline, r.Policies = o.Totals, o.Clients, o.Timeline, rec.policies(o.byLimit)
		}
	}
	return r, nil
}

func (a *Activity) note(days int) string {
	switch {
	case a.Good && a.Days == days && days > 2:
		return "← seen every day"
	case a.Good && a.Days > 1:
		return fmt.Sprintf("← seen on %d days", a.Days)
	case a.Good:
		return "← good client"
	case a.Requests >= minRequests && 10*a.Answered < a.Requests:
		return "looks like a scanner"
	}
	return ""
}

// timeline counts the requests in periods of a round length.
func (rec *Recording) timeline(from, to time.Time) (periods []Period, step time.Duration) {
	least := to.Sub(from) / (maxColumns - 1)
	step = least.Truncate(day) + day
	for _, seconds := range []time.Duration{1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 2 * 3600, 4 * 3600, 6 * 3600, 12 * 3600} {
		if seconds*time.Second > least {
			step = seconds * time.Second
			break
		}
	}
	start := from.Truncate(min(step, day))
	for t := start; !t.After(to); t = t.Add(step) {
		periods = append(periods, Period{Time: t})
	}
	i := 0
	for _, r := range rec.Requests {
		for i+1 < len(periods) && r.At >= periods[i+1].Time.UnixNano() {
			i++
		}
		periods[i].Requests++
	}
	return periods, step
}

// policies sums up the limits of each policy, which are adjacent.
func (rec *Recording) policies(refused []int) (all []Policy) {
	asked := make([]int, len(rec.Limits))
	for _, r := range rec.Requests {
		for _, s := range rec.Asks[r.Ask].Steps {
			asked[s.Limit]++
		}
	}
	for i, l := range rec.Limits {
		if i == 0 || l.Policy != rec.Limits[i-1].Policy {
			all = append(all, Policy{Name: l.Policy, Allows: describe(&l), Dimensions: l.Dimensions})
		}
		p := &all[len(all)-1]
		p.Requests, p.Refused = p.Requests+asked[i], p.Refused+refused[i]
	}
	return all
}

// describe says what a limit allows, with its distinct values and its penalty.
func describe(l *policy.Limit) string {
	text := allows(l.Spec)
	if l.Distinct != "" {
		text = strings.Replace(text, " ", " different values of "+l.Distinct+" ", 1)
	}
	if l.Penalty != nil {
		text += ", then a penalty of " + span(l.Penalty.For)
	}
	return text
}

func allows(s limiter.Spec) string {
	switch {
	case hasBurst(s):
		return fmt.Sprintf("%d per %s, burst %d", s.Rate.N, span(s.Rate.Per), s.Rate.Burst)
	case s.Algorithm == limiter.Concurrency:
		return fmt.Sprintf("%d at once", s.Rate.N)
	case !s.Calendar.Renews():
		return fmt.Sprintf("%d in total", s.Rate.N)
	case s.Algorithm == limiter.Quota:
		return fmt.Sprintf("%d per %s", s.Rate.N, s.Calendar.Period)
	}
	return fmt.Sprintf("%d per %s, %s", s.Rate.N, span(s.Rate.Per), s.Algorithm)
}

// orderWarnings names the policies whose queues a replay can't follow.
func (rec *Recording) orderWarnings() (all []string) {
	for _, l := range rec.Limits {
		warning := "policy " + l.Policy + " has `order: fair`, but the simulation assumes arrival order, so other clients may be the ones that wait or are refused"
		if l.Fair && !slices.Contains(all, warning) {
			all = append(all, warning)
		}
	}
	return all
}

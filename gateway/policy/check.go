package policy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
	"weir/internal/http1"
	"weir/internal/mono"
	"weir/limiter"
	"weir/strict"
	"weir/tls"
	"weir/usage"
)

// CheckQuestion asks whether a caller may spend.
type CheckQuestion struct {
	Key      string            // the caller's name: the dimension `key`, unless Metadata sets it
	Tokens   int64             // units; 0 peeks
	Metadata map[string]string // values of dimensions by name; endpoint: the path; method, host
}

// CheckAnswer is the result of a check, with each policy's decision.
type CheckAnswer struct {
	Allowed   bool
	Policy    string           // the one that refused, or else the tightest; "" if none applies
	Limit     int64            // of that policy
	Decision  limiter.Decision // of that policy
	Wait      time.Duration    // how long the caller must wait first
	Decisions []CheckDecision  // the root of a hierarchy first
	Unknown   []string         // names in the metadata that mean nothing here, sorted
}

// CheckDecision is what one policy says.
type CheckDecision struct {
	Policy  string
	Level   int
	Mode    string
	Action  string
	Limit   int64
	Allowed bool
	Left    int64
}

// Check spends q.Tokens of every policy that applies to the described request, or of none. Dimensions that the metadata doesn't set
// have their default. Seats are checked but not taken, since nothing would free them. If the endpoint is valid, Check calls
// findRoute, which sets the request's Route if one matches.
func (s *Set) Check(q CheckQuestion, findRoute func(*request.Request)) CheckAnswer {
	a, now := CheckAnswer{Decisions: []CheckDecision{}}, mono.Now()

	// Build the request. It has no header fields, so claims too come from the metadata.
	r := &request.Request{Facts: request.Facts{Rules: s.rules, Head: new(http1.Head), Conn: new(tls.Conn), Peer: new(request.PeerText), Start: now}}
	r.Head.Buf = r.Head.BeginRequest(cmp.Or(q.Metadata["method"], "GET"))
	r.SetHost([]byte(q.Metadata["host"]))
	if q.Key != "" {
		r.SetDimension(s.rules.Key, q.Key)
	}
	for name, v := range q.Metadata {
		if d, ok := s.rules.Lookup(name); ok && v != "" {
			r.SetDimension(d, v)
		} else if !ok && name != "endpoint" {
			a.Unknown = append(a.Unknown, name)
		}
	}
	slices.Sort(a.Unknown)
	if e := q.Metadata["endpoint"]; e != "" && CheckEndpoint(e) == nil && r.SetTarget([]byte(e)) == nil {
		findRoute(r)
	}

	// Look at the seats first: if none is free, nothing is spent.
	b := &Bill{charged: charged{set: s}, uses: s.ForRoute(r.Route).plan(nil, r)}
	ds, refused := make([]limiter.Decision, len(b.uses)), -1
	for i, u := range b.uses {
		if !u.p.seats {
			u.n, b.uses[i].n = q.Tokens, q.Tokens
		} else if ds[i] = s.peek(u, u.p.units(r), now); refused < 0 && !u.p.soft && !ds[i].OK {
			refused = i
		}
		b.add(&u)
	}
	if refused >= 0 {
		for i, u := range b.uses {
			if !u.p.seats {
				ds[i] = s.peek(u, q.Tokens, now)
			}
			unspent := s.peek(u, 0, now)
			ds[i].Left, ds[i].Reset = unspent.Left, unspent.Reset
		}
	} else {
		refused = b.take(now)
		for i, d := range b.decisions() {
			if !b.uses[i].p.seats {
				ds[i] = d
			}
		}
		b.Settle(now)
	}
	b.count(r, ds, refused)
	if q.Tokens > 0 && len(b.uses) > 0 {
		s.registry.callers.note(r, b.uses, 1)
	}
	if q.Tokens > 0 {
		used := usage.Counts{Requests: 1}
		if refused >= 0 {
			used = usage.Counts{Refused: 1}
		}
		b.Open(s, r)
		b.FindPayer()
		b.Record(&used)
	}

	shown := refused
	if a.Allowed = refused < 0; a.Allowed {
		shown = b.tightest(ds)
		a.Wait, _ = b.longestWait(ds)
	}
	for i, u := range slices.Backward(b.uses) {
		if i == shown {
			a.Policy, a.Limit, a.Decision = u.p.Name, u.v.Limit, ds[i]
		}
		a.Decisions = append(a.Decisions, CheckDecision{Policy: u.p.Name, Level: u.p.Depth, Mode: u.p.Mode, Action: u.p.Action,
			Limit: u.v.Limit, Allowed: ds[i].OK, Left: ds[i].Left})
	}
	return a
}

// CheckEndpoint returns an error unless the endpoint of a check is empty, or a request path with an optional query.
func CheckEndpoint(endpoint string) error {
	if endpoint == "" {
		return nil
	}
	if endpoint[0] != '/' {
		return fmt.Errorf("%q does not begin with /: write the path of the request", endpoint)
	}
	path, _, _ := strings.Cut(endpoint, "?")
	_, err := route.Normalize(nil, []byte(path))
	return err
}

// peek returns the decision that n units would get, without spending them.
func (s *Set) peek(u use, n int64, now mono.Time) limiter.Decision {
	if u.v.strict != nil && s.store != nil {
		answers := []strict.Answer{{}}
		if _, err := s.store.Peek(context.Background(), []strict.Ask{{Policy: u.v.strict, Key: u.key, N: n}}, answers); err == nil {
			return answers[0].Decision
		}
	}
	return u.v.limiter.Peek(u.key, n, now)
}

// Explanation is what [Bill.Charge] would do with a request.
type Explanation struct {
	Policies  []Explained
	Verdict   verdict.Verdict // Pass or Limited: Detail names the first policy that refuses, and Retry is the longest of all
	WantsJSON bool            // see [Bill.WantsJSON]
}

// Explained is a policy of the route and what it has left for this request.
type Explained struct {
	Policy       string `json:"policy"`
	Level        int    `json:"level"` // 0: no parent
	Applies      bool   `json:"applies"`
	Why          string `json:"why,omitempty"`      // why it does not apply
	Override     string `json:"override,omitempty"` // the condition of the one that holds
	Algorithm    string `json:"algorithm"`
	Mode         string `json:"mode"`
	Action       string `json:"action"`
	Limit        int64  `json:"limit"`
	Window       string `json:"window,omitempty"`
	Burst        int64  `json:"burst"`
	Cost         int64  `json:"cost"`
	Allowed      bool   `json:"allowed"`
	Remaining    int64  `json:"remaining"`
	WaitMS       int64  `json:"wait_ms,omitempty"`        // how long the request would wait
	RetryAfterMS int64  `json:"retry_after_ms,omitempty"` // -1: when other requests end; -2: never
	ResetMS      int64  `json:"reset_after_ms"`           // -1: when other requests end
}

// Explain says which policies apply to r, and why the others of its route don't. It spends nothing, but raises r.Priority as Charge does.
func (s *Set) Explain(r *request.Request) (e Explanation) {
	uses := s.ForRoute(r.Route).plan(nil, r)
	first := len(uses) // that refuses
	for _, p := range s.policies {
		i := p.indexIn(uses)
		if i < 0 && !p.covers(r.Route) {
			continue
		}
		entry := p.pick(r)
		v := p.table[entry]
		x := Explained{Policy: p.Name, Level: p.Depth, Applies: i >= 0, Algorithm: p.Algorithm, Mode: p.Mode, Action: p.Action,
			Limit: v.Limit, Window: p.window, Burst: v.Burst}
		if !x.Applies {
			x.Why = "its condition does not hold"
			for _, d := range slices.Backward(p.dims) {
				if _, ok := r.Dimension(d); !ok {
					x.Why = "the request has no " + s.rules.Dimensions[d].Name
				}
			}
			e.Policies = append(e.Policies, x)
			continue
		}
		if row := entry / p.columns; row > 0 {
			x.Override = p.Overrides[row-1].When
		}
		x.Cost = p.units(r)
		d := s.peek(uses[i], x.Cost, r.Start)
		x.Allowed, x.Remaining = d.OK, s.peek(uses[i], 0, r.Start).Left
		x.WaitMS, x.RetryAfterMS, x.ResetMS = Millis(d.Wait), Millis(d.Retry), Millis(d.Reset)
		e.Policies = append(e.Policies, x)

		r.Priority = max(r.Priority, p.priority)
		e.WantsJSON = e.WantsJSON || p.settle != nil && p.settle.Needs().JSON
		if queues := p.retriesFor > 0 && d.Retry <= p.retriesFor && d.Retry != limiter.Never; !d.OK && !p.soft && !queues {
			first = min(first, i)
			l := &uses[first].v.text
			e.Verdict = verdict.Verdict{Reason: verdict.Limited, Limit: l, Detail: "policy " + l.Policy + " allows " + l.Allows, Retry: max(e.Verdict.Retry, d.Retry)}
		}
	}
	return e
}

// Millis returns d in milliseconds, rounded up; -1 for limiter.Unknown and -2 for limiter.Never.
func Millis(d time.Duration) int64 {
	switch d {
	case limiter.Unknown:
		return -1
	case limiter.Never:
		return -2
	}
	return verdict.RoundUp(d, time.Millisecond)
}

package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"

	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/match/route"
	"weir/internal/net/http1"
	"weir/internal/usage"
	"weir/limiter"
	"weir/limiter/strict"
)

// CheckQuestion asks whether a caller may spend.
type CheckQuestion struct {
	Key      string            // the caller's name: the dimension `key`, unless Metadata sets it
	Tokens   int64             // units; 0 peeks
	Metadata map[string]string // values of dimensions by name; endpoint: the path; method, host
	Headers  map[string]string // the request's header fields, which CheckHeaders has accepted
	Body     []byte            // the request's JSON or form, which Screen reads
	Listener string            // the listener whose routes apply, besides those of all listeners
	ByCost   bool              // pay each policy's cost, and ignore Tokens
	Policies []string          // charge only these and their ancestors; empty: all that apply

	// The caller, whose plan applies: the owner of APIKey, or else Customer. Package gateway looks it up, and sets Admit.
	Customer, APIKey string
	// EmptyCredential says that the question has a field for one of those, but no value in it.
	EmptyCredential bool
	// Admit, if set, gives the request its caller once its route is known. If it refuses, nothing is charged.
	Admit func(*request.Request) verdict.Verdict
	// Screen, if set, follows Admit. It applies blocks and the plan. If it refuses, nothing is charged.
	Screen func(*request.Request) verdict.Verdict

	turn *turn // set by CheckAll
}

// CheckAnswer is the result of a check, with each policy's decision.
type CheckAnswer struct {
	Allowed   bool
	Policy    string            // the one that refused, or else the tightest; "" if none applies
	Limit     int64             // of that policy
	Decision  limiter.Decision  // of that policy
	Status    int               // 402 if that policy refuses with it, or else 0
	Wait      time.Duration     // how long the caller must wait first
	Decisions []CheckDecision   // the root of a hierarchy first
	Unknown   []string          // names in the metadata that mean nothing here, sorted
	Skipped   map[string]string // why a named policy does not apply, by its name
	Fields    map[string]string // the RateLimit header fields that a request would get

	Caller  request.Caller
	Refusal verdict.Verdict // why the caller may not call at all
	Block   *blocklist.View // that refuses; package gateway sets it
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
	Cost    int64 // units asked of it
}

var checkRequests = sync.Pool{New: func() any { return new(request.Request) }}

func releaseCheckRequest(r *request.Request) {
	*r = request.Request{}
	checkRequests.Put(r)
}

// Check charges every policy that applies to the described request, or none. Dimensions that the metadata doesn't set have their
// default. Seats are checked but not taken, since nothing would free them. If the endpoint is valid, Check calls findRoute, which
// sets the request's Route if one matches. Neither findRoute nor the functions of q may keep the request.
func (s *Set) Check(q CheckQuestion, findRoute func(*request.Request)) CheckAnswer {
	now := mono.Now()
	r := checkRequests.Get().(*request.Request)
	defer releaseCheckRequest(r)
	a := CheckAnswer{Decisions: []CheckDecision{}, Unknown: q.fill(r, s.rules, now)}
	if r.NormalPath != "" {
		findRoute(r)
	}
	if q.Admit != nil {
		a.Refusal = q.Admit(r)
		a.Caller = r.Caller
		if a.Refusal.Refuses() {
			return a
		}
		q.describe(r) // a new caller has cleared the claims
	}
	if q.Screen != nil {
		a.Refusal = q.Screen(r)
		a.Caller = r.Caller
		if a.Refusal.Refuses() {
			return a
		}
	}
	b := bills.Get().(*Bill)
	defer bills.Put(b)
	defer b.Reset()
	b.set, b.req = s, r
	b.turn = q.turn
	plan := func(uses []use, call *request.Request) []use {
		if len(q.Policies) > 0 {
			uses, a.Skipped = s.planNamed(call, q.Policies, q.Metadata["endpoint"] != "")
		} else {
			uses = s.routeOf(call).plan(uses, call)
		}
		for i := range uses {
			uses[i].n = q.Tokens
			if q.ByCost || uses[i].p.seats {
				uses[i].estimate(call)
			}
		}
		return uses
	}
	if b.planInTurn(r, plan) {
		now = r.Start
	}
	costs := make([]int64, len(b.uses))
	for i, u := range b.uses {
		costs[i] = u.n
	}
	ds, refused := b.takeWithoutSeats(costs, now)
	if refused < 0 {
		b.reportCharges(r, now)
	}
	for i, u := range b.uses {
		if u.p.distinct != nil {
			costs[i] = u.n
		}
		if u.p.seats && !b.penalties.refused && !q.ByCost && q.Tokens == 0 { // a look takes no seat either
			ds[i].Left = b.peek(u, 0, now).Left
		}
	}
	spends := q.ByCost || q.Tokens > 0
	if spends {
		b.imposePenalties(r, ds, refused)
	}
	b.count(r, ds, refused)
	if spends {
		b.noteRefusals(r, ds, refused)
		noteCaller(s.registry.callers, r, b.uses, 1)
		used := usage.Counts{Requests: 1}
		if refused >= 0 {
			used = usage.Counts{Refused: 1}
		}
		b.Open(s, r)
		b.FindPayer()
		b.Record(&used)
	}

	shown := refused
	var retry time.Duration
	if a.Allowed = refused < 0; a.Allowed {
		shown = b.tightest(ds)
		a.Wait, _ = b.longestWait(ds)
	} else {
		a.Status = b.uses[refused].p.refusalStatus(ds[refused].Retry)
		retry = b.longestRetry(ds, refused, false)
	}
	for i, u := range slices.Backward(b.uses) {
		if len(b.summary) > 0 && i != refused && !u.p.seats {
			unspent := b.peek(u, 0, now) // The refusal has asked no limiter.
			ds[i].Left, ds[i].Reset = unspent.Left, unspent.Reset
		}
		if i == shown {
			a.Policy, a.Limit, a.Decision = u.p.Name, u.v.Limit, ds[i]
		}
		a.Decisions = append(a.Decisions, CheckDecision{Policy: u.p.Name, Level: u.p.Depth, Mode: u.v.mode(), Action: u.p.Action,
			Limit: u.v.Limit, Allowed: ds[i].OK, Left: u.v.shown(ds[i].Left), Cost: costs[i]})
	}
	a.Decision.Retry = retry
	a.Fields = b.fields(ds, retry)
	return a
}

// planInTurn enters the customer's count and plans a check. It waits for the earlier checks of its batch that share a bucket with it.
func (b *Bill) planInTurn(r *request.Request, plan func([]use, *request.Request) []use) (waited bool) {
	b.onLeave = b.set.registry.beginCharge(r)
	b.planCalls(r, plan)
	earlier := b.turn.claim(b.uses)
	if len(earlier) == 0 {
		return false
	}

	// The wait must not hold up a checkpoint, so the customer's limits may have changed afterwards.
	b.leaveCount()
	b.turn.follow(earlier)
	r.Start = mono.Now()
	b.onLeave = b.set.registry.beginCharge(r)
	b.set.registry.refreshCustomer(r)
	b.calls = nil
	b.planCalls(r, plan)
	return true
}

// CheckAll returns what check returns for each question. check must pass its question on to the Check of one and the same Set.
// The checks wait for the other gateways together, but those that share a bucket are charged in order.
func CheckAll(questions []CheckQuestion, check func(CheckQuestion) CheckAnswer) []CheckAnswer {
	b := checkBatch{questions: questions, check: check, answers: make([]CheckAnswer, len(questions))}
	b.run(len(questions), &b)
	return b.answers
}

type checkBatch struct {
	batch
	questions []CheckQuestion
	check     func(CheckQuestion) CheckAnswer
	answers   []CheckAnswer
}

func (b *checkBatch) decide(i int, t *turn) {
	q := b.questions[i]
	q.turn = t
	b.answers[i] = b.check(q)
}

// Request returns the request that q describes, and the names in the metadata that mean nothing. The method defaults to GET.
// The request has no path unless the endpoint is valid.
func (q *CheckQuestion) Request(rules *request.Rules, now mono.Time) (r *request.Request, unknown []string) {
	r = new(request.Request)
	return r, q.fill(r, rules, now)
}

func (q *CheckQuestion) fill(r *request.Request, rules *request.Rules, now mono.Time) (unknown []string) {
	r.MakeBlank(rules, cmp.Or(q.Metadata["method"], "GET"), now)
	r.AssumeHeaders(q.Headers)
	unknown = q.describe(r)
	if e := q.Metadata["endpoint"]; e != "" && (CheckEndpoint(e) == nil || rules.MayPassRaw(e)) {
		r.Listener = q.Listener
		_ = r.SetTarget([]byte(e)) // The condition has ruled out an error.
	}
	return unknown
}

// describe gives r the key and the metadata, and returns the names that mean nothing. The metadata wins over header fields and
// claims.
func (q *CheckQuestion) describe(r *request.Request) (unknown []string) {
	if q.Key != "" {
		r.SetDimension(r.Rules.Key, q.Key)
	}
	names := slices.AppendSeq(make([]string, 0, 8), maps.Keys(q.Metadata))
	slices.Sort(names)
	for _, name := range names {
		switch d, ok := r.Rules.Lookup(name); {
		case !ok && name != "endpoint":
			unknown = append(unknown, name)
		case ok && (q.Admit == nil || !r.FromCaller(d)):
			r.Assume(d, q.Metadata[name])
		}
	}
	return unknown
}

// routeOf returns the policies that a listener would try for r.
func (s *Set) routeOf(r *request.Request) *Route {
	if s.showsUsage[r.Route] {
		return s.ForRoute(r.Route).Named()
	}
	return s.ForRoute(r.Route)
}

// planNamed is plan for the named policies alone. Their routes matter only if r is routed.
func (s *Set) planNamed(r *request.Request, names []string, routed bool) (uses []use, skipped map[string]string) {
	named := selection{set: s}
	skipped = named.addNamed(r, names, routed)
	uses = named.plan(nil, r)
	for _, p := range named.policies {
		if p.indexIn(uses) < 0 {
			skipped[p.Name] = p.whyNot(r)
		}
	}
	return uses, skipped
}

// addNamed selects the named policies, and says by name why it has skipped some.
func (s *selection) addNamed(r *request.Request, names []string, routed bool) (skipped map[string]string) {
	skipped = map[string]string{}
	for _, name := range names {
		switch p := s.set.byName[name]; {
		case p == nil:
			skipped[name] = "there is no such policy"
		case p.off:
			skipped[name] = "the policy's mode is off"
		case routed && !p.covers(r.Route):
			skipped[name] = "the endpoint does not match any of the policy's routes"
		case !slices.Contains(s.policies, p):
			s.own.always = append(s.own.always, candidate{item: len(s.policies), when: p.when})
			s.policies = append(s.policies, p)
		}
	}
	return skipped
}

// takeWithoutSeats spends the cost of each use, or nothing. It only looks at seats: if none is free, nothing is spent.
func (b *Bill) takeWithoutSeats(costs []int64, now mono.Time) (ds []limiter.Decision, refused int) {
	ds, refused = make([]limiter.Decision, len(b.uses)), -1
	b.decided = now
	for i := range b.uses {
		u := &b.uses[i]
		if u.p.seats {
			ds[i] = b.peek(*u, costs[i], now)
			u.n = 0
		}
		if refused < 0 && u.p.seats && !u.v.soft && !ds[i].OK {
			refused = i
		}
		b.add(u)
	}
	if refused >= 0 {
		for i, u := range b.uses {
			if !u.p.seats {
				ds[i] = b.peek(u, u.needs(), now)
			}
			unspent := b.peek(u, 0, now)
			ds[i].Left, ds[i].Reset = unspent.Left, unspent.Reset
		}
		return ds, refused
	}
	refused = b.take(now)
	for i, d := range b.decisions() {
		if !b.uses[i].p.seats || i == refused {
			ds[i] = d
		}
	}
	b.Settle(now)
	return ds, refused
}

var spareHeads = sync.Pool{New: func() any { return new(http1.Head) }}

// fields returns what AddFields would add for these decisions, by name. retry is the wait of a refused check.
func (b *Bill) fields(ds []limiter.Decision, retry time.Duration) map[string]string {
	h := spareHeads.Get().(*http1.Head)
	defer spareHeads.Put(h)
	h.BeginResponse(200, "")
	b.addFields(h, ds)
	if retry > 0 && retry != limiter.Never {
		b.DelayReset(h, verdict.RoundUp(retry, time.Second))
	}
	fields := make(map[string]string, len(h.Fields))
	for i := range h.Fields {
		fields[string(h.Name(i))] = string(h.Value(i))
	}
	return fields
}

// CheckNames returns an error if one of the names is not a policy's.
func (s *Set) CheckNames(names []string) error {
	for _, name := range names {
		if s.byName[name] == nil {
			return fmt.Errorf("there is no policy %.130q; use GET /api/v1/policies to list the policies", name)
		}
	}
	return nil
}

// CheckEndpoint returns an error unless the endpoint of a check is empty, or a request path with an optional query.
func CheckEndpoint(endpoint string) error {
	if endpoint == "" {
		return nil
	}
	if endpoint[0] != '/' {
		return fmt.Errorf("%q does not begin with /: use the request path", endpoint)
	}
	path, _, _ := strings.Cut(endpoint, "?")
	_, err := route.Normalize(nil, []byte(path))
	return err
}

// maxCheckHeaders is how many header fields a check may have.
const maxCheckHeaders = 100

// CheckHeaders returns an error unless a request could have the header fields of a check.
func CheckHeaders(headers map[string]string) error {
	if len(headers) > maxCheckHeaders {
		return fmt.Errorf("has %d headers, but at most %d are allowed", len(headers), maxCheckHeaders)
	}
	seen := map[string]bool{}
	for name, value := range headers {
		lower := strings.ToLower(name)
		switch {
		case len(name) > 256 || !httpguts.ValidHeaderFieldName(name):
			return fmt.Errorf("%.130q is not a valid header name", name)
		case !httpguts.ValidHeaderFieldValue(value):
			return fmt.Errorf("the value of %s contains a control character", name)
		case seen[lower]:
			return fmt.Errorf("%s appears twice: combine the values", lower)
		}
		seen[lower] = true
	}
	return nil
}

// peek returns the decision that n units would get, without spending them.
func (s *Set) peek(u use, n int64, now mono.Time) limiter.Decision {
	return s.peekWithin(new(delay), u, n, now)
}

// peek is Set.peek under the bill's deadline.
func (b *Bill) peek(u use, n int64, now mono.Time) limiter.Decision {
	return b.set.peekWithin(&b.delay, u, n, now)
}

// askStore returns what n units would get in Redis. It is false if Redis doesn't count u, or if it is down and u's key is not
// known to be used up.
func (s *Set) askStore(wait *delay, u *use, n int64) (d limiter.Decision, isAnswered bool) {
	if !u.v.inStore() || s.store == nil {
		return d, false
	}
	answers := []strict.Answer{{}}
	ctx, cancel := wait.storeContext()
	defer cancel()
	if _, err := s.store.Peek(ctx, []strict.Ask{{Policy: u.v.strict, Key: u.key, N: n}}, answers); err == nil {
		return answers[0].Decision, true
	}
	return u.stillUsedUp(&s.registry.usedUp, n)
}

func (s *Set) peekWithin(wait *delay, u use, n int64, now mono.Time) limiter.Decision {
	if d, isAnswered := s.askStore(wait, &u, n); isAnswered {
		return d
	}
	if u.v.exempt && u.v.uncounted {
		return limiter.Decision{OK: true}
	}
	if w := u.v.limiter.AskOwner(u.v.tier, u.key, n, now); w != nil {
		wait.awaitPeers(w.Done, s.conf.Cluster.MaxWait)
		d, _ := w.Finish(mono.Now())
		return limiter.Decision(d)
	}
	return u.v.peek(u.key, n, now)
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

package caching

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"strings"
	"time"

	"weir/gateway/cache"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// Lookup is one request's business with the cache. The zero value has none. It belongs to one goroutine, and can be reused after Close.
type Lookup struct {
	Route       *Route       // nil: the cache has no part in the request
	Answer      cache.Answer // the response to send after Stored
	Conditional bool         // the request goes out with the cache's conditions in place of its own
	Filling     bool         // the response is being stored

	out        *transform.Outgoing
	key        cache.Key
	query      cache.Query
	flight     *cache.Flight // the request's own, if its response may be stored
	response   received
	fate       cache.Fate
	askedTwice bool
	result     result
}

// Next is what the pipeline must do after Received.
type Next uint8

// The next steps.
const (
	Deliver  Next = iota // the endpoint's response
	Stored               // discard that, and send Answer
	AskAgain             // discard that, and ask the pool once more
)

// Conditions are the request fields that are the cache's own while Conditional is set.
var Conditions = transform.Fields{Drop: []string{"if-none-match", "if-modified-since", "if-range", "range"}}

// diverting fields make some servers answer for another method, path or host. Such a response is never stored.
var diverting = transform.Fields{Drop: []string{"x-http-method-override", "x-http-method", "x-method-override", "x-original-url", "x-rewrite-url", "x-original-host", "x-host"}}

// claims are further fields in which proxies say which URL a client asked for.
var claims = transform.Fields{Drop: []string{"x-forwarded-port", "x-forwarded-prefix", "x-forwarded-scheme", "x-forwarded-ssl"}}

// open prepares the query, and reports false if the cache has no part in such a request.
func (l *Lookup) open(route *Route, out *transform.Outgoing) bool {
	r, h := out.Request, out.Request.Head
	if m := r.Method(); m != "GET" && m != "HEAD" || r.Authority == "" || r.Upgrade {
		return false
	}
	l.Route, l.out = route, out
	l.setURL(out, out.Route.UnseenParams)
	l.key.Add(route.identity, true)

	// The endpoint may see path, host and scheme spelled otherwise than in the key's URL, and answer accordingly. Each spelling
	// is stored apart, and a purge of the URL removes them all.
	spelling, host := r.Scratch[:0], l.key.Authority()
	if r.SentPath != keyPath(r) {
		spelling = append(append(spelling, r.SentPath...), 0)
	}
	if r.Hops > 0 { // a request in a loop would wait for its own response
		spelling = append(spelling, r.Hops)
	}
	if r.Authority != string(host) {
		spelling = append(append(spelling, r.Authority...), 0)
	}
	bypass := !r.Bodiless
	for i := range h.Fields {
		name, v, unusual := h.Name(i), h.Value(i), false
		switch h.Fields[i].Known {
		case http1.XForwardedHost:
			unusual = !bytes.Equal(v, host)
		case http1.XForwardedProto:
			unusual = i > h.First(http1.XForwardedProto) || string(v) != "http" && string(v) != "https"
		case http1.XForwardedOther:
			unusual = claims.Drops(name)
		case http1.Other:
			bypass = bypass || diverting.Drops(name) && out.Forwards(i)
		}
		if unusual && out.Forwards(i) {
			for _, c := range name {
				spelling = append(spelling, c|0x20)
			}
			spelling = append(append(append(spelling, ':'), v...), 0)
		}
	}
	l.key.Add(http1.View(spelling), len(spelling) > 0)
	r.Scratch = spelling
	l.addDimensions(r)
	if route.Pool != nil {
		l.key.Add(route.Pool(r), true)
	}
	if prefix := out.ForwardedPrefix(); prefix != "" {
		l.key.Add(prefix, true)
	}
	if len(r.Switches) > 0 {
		l.key.Add(http1.View(r.Switches), true)
	}
	if route.private {
		l.addCaller(r)
	}
	l.query = cache.Query{Request: out, Key: &l.key, Policy: &route.policy, Now: out.Visit.Begun, User: l, Bypass: bypass,
		Loaded: out.Visit.Degraded&load.Revalidation != 0}
	return true
}

// addCaller adds to the key all that the endpoint learns of the caller. So anonymous callers share their responses.
func (l *Lookup) addCaller(r *request.Request) {
	c := &r.Caller
	for _, part := range [...]string{c.Proof.String(), c.Name, c.Plan, c.KeyID} {
		l.key.Add(part, true)
	}
	if sum, ok := r.ProofDigest(); ok {
		l.key.Add(http1.View(sum[:]), true)
	}
	if r.Credentials.Spare != nil { // the users of one key may each bring a token
		r.Scratch = append(r.Scratch[:0], r.TokenField()...)
		sum := sha256.Sum256(r.Scratch)
		l.key.Add(http1.View(sum[:]), true)
	}
	for _, scope := range r.Credentials.Scopes {
		l.key.Add(scope, true)
	}
	if s := r.Credentials.Service; s != nil {
		for _, f := range s.Endpoint {
			l.key.Add(f.Name, true)
			l.key.Add(f.Value, true)
		}
	}
}

// setURL makes l.key the key of the URL that the client asked for. A trusted proxy says by which scheme and host.
func (l *Lookup) setURL(out *transform.Outgoing, unseen []string) {
	r, authority := out.Request, out.Request.Authority
	if v, _ := r.Known(http1.XForwardedHost); r.Trusted && v != "" {
		authority = v
	}
	r.Scratch = r.Scratch[:0]
	if len(unseen) > 0 {
		r.Scratch = appendQueryWithout(r.Scratch, r.RawQuery, unseen)
	} else if r.HasQuery {
		r.Scratch = append(append(r.Scratch, '?'), r.RawQuery...)
	}
	l.key.SetURL(out.Scheme(), authority, keyPath(r), http1.View(r.Scratch))
}

// appendQueryWithout appends a query with its question mark, as an endpoint gets it from a route that removes some parameters.
func appendQueryWithout(dst []byte, query string, removed []string) []byte {
	mark := byte('?')
	for piece := range strings.SplitSeq(query, "&") {
		if piece != "" && !request.NamesParam(piece, removed) {
			dst = append(append(dst, mark), piece...)
			mark = '&'
		}
	}
	return dst
}

// keyPath returns the path in the key's URL. It has no dot segments even on a route with raw_path, because a purge resolves them.
func keyPath(r *request.Request) string {
	if p := r.Irregular; p != nil && p.Fault == nil && r.NormalPath == p.Literal {
		return p.Normal
	}
	return r.NormalPath
}

const (
	lookEvery  = 500 * time.Millisecond // how often a waiting request checks that its client is still there
	slowClient = 2 * time.Second        // a client that reads a shared response for longer is overtaken by one that waits for it
)

// Find asks the cache, and waits if another request is fetching the same response. If it neither finds one nor refuses, the request
// goes to the pool. A request that has waited for all its time does not, or a stalled endpoint would get all of them at once.
func (l *Lookup) Find(route *Route, out *transform.Outgoing) (found bool, v verdict.Verdict) {
	out.Request.Enter(request.StageCache, out.Visit.Begun)
	if !l.open(route, out) {
		return false, v
	}
	q, visit := &l.query, out.Visit
	for !l.ask() {
		other := l.Answer.Await
		if l.Answer.Outcome != cache.Wait {
			return false, v
		}
		if !q.Waited { // all its waits share one deadline
			visit.Begun, q.Waited = mono.Now(), true
			visit.SetDeadline(route.timeout)
		}
		due := cmp.Or(visit.Due, visit.Begun.Add(pool.LongStall))
		for waiting := true; waiting; {
			switch left := due.Sub(mono.Now()); {
			case left <= 0:
				waiting, q.Alone = false, true
				v = verdict.Verdict{Reason: verdict.UpstreamTimeout, Detail: "timed out waiting for another request for the same URL"}
			case other.Wait(min(left, lookEvery), nil), other.Overtake(mono.Now().Add(-slowClient)):
				waiting = false
			case other.Over(): // just now, or with nothing to share
				waiting, q.Alone = false, !other.Wait(0, nil)
			case visit.Client.Gone():
				return false, verdict.Gone
			}
		}
		q.Now = mono.Now()
		if other.Failed() && l.rescue(other, 0) {
			break
		}
	}
	return true, verdict.Verdict{}
}

// ask asks the store once, and reports whether Answer is to be sent.
func (l *Lookup) ask() bool {
	l.Answer = l.Route.store.Lookup(&l.query)
	l.flight = l.Answer.Flight
	switch l.Answer.Outcome {
	case cache.Hit:
		l.result = hit
		if l.query.Waited {
			l.result = coalesced
		}
	case cache.Stale:
		l.result, l.Conditional = stale, l.flight != nil
	case cache.Unavailable:
		l.result = unavailable
	case cache.Miss, cache.Revalidate:
		l.result, l.Conditional = miss, l.Answer.Outcome == cache.Revalidate
		return false
	default:
		l.result = passed
		return false
	}
	return true
}

// NeedsRefresh reports whether Answer is stale, and this request is the one to fetch a new response in the background.
func (l *Lookup) NeedsRefresh() bool { return l.result == stale && l.flight != nil }

// HandOver returns what stores that response. Build the request first.
func (l *Lookup) HandOver() *Refresh {
	r := &Refresh{route: l.Route, flight: l.flight}
	l.flight, l.Conditional = nil, false
	return r
}

// CanRescue reports whether a stale response is at hand in case the pool fails.
func (l *Lookup) CanRescue() bool { return l.flight != nil && l.flight.CanRescue(&l.query) }

// Rescue reports whether a stale response may be sent in place of a refusal, and makes it Answer.
func (l *Lookup) Rescue(v verdict.Verdict) bool {
	switch v.Reason {
	case verdict.QueueFull, verdict.QueueTimeout, verdict.BreakerOpen, verdict.NoEndpoint, verdict.UpstreamError, verdict.UpstreamTimeout, verdict.Shed,
		verdict.Paused:
		l.query.Now = mono.Now()
		return l.flight != nil && l.rescue(l.flight, 0)
	}
	return false
}

func (l *Lookup) rescue(f *cache.Flight, status int) bool {
	a, ok := f.Rescue(&l.query, status)
	if ok {
		l.Answer, l.result = a, rescued
	}
	return ok
}

// Received shows the cache the head of an endpoint's response, of whatever route. That of an unsafe request removes what the
// request may have changed (RFC 9111, section 4.4).
func (l *Lookup) Received(g *Registry, out *transform.Outgoing, h *http1.Head) Next {
	l.response = received{h, &out.Route.Response}
	method, store := out.SentMethod(), g.store.Load()
	safe := method == "GET" || method == "HEAD" || method == "OPTIONS"
	if !safe && l.Route == nil && store != nil && h.Status >= 200 && h.Status < 400 {
		if g.gathering.Load() {
			l.setURL(out, nil) // Each gateway removes the parameters itself, and older ones keep them.
			g.gather(cache.Outdated(nil, method, &l.key, &l.response))
		}
		l.setURL(out, out.Route.UnseenParams)
		store.Invalidate(method, &l.key, &l.response)
	}
	if l.flight == nil {
		return Deliver
	}
	l.query.Now = out.Visit.HeadAt
	switch l.fate = l.flight.Begin(&l.query, &l.response, time.Now()); l.fate {
	case cache.Stores:
		l.Filling = true
	case cache.Freshened:
		l.Answer, l.result = l.flight.Answer(&l.query), revalidated
		return Stored
	case cache.Failed:
		if l.rescue(l.flight, h.Status) {
			return Stored
		}
	case cache.Unmatched: // a 304 for something that is not stored: look once more, and in the end ask as the client did
		l.Leave()
		if !l.askedTwice {
			l.askedTwice, l.query.Alone, l.query.Now = true, true, mono.Now()
			if l.ask() {
				return Stored
			}
		}
		return AskAgain
	}
	return Deliver
}

// Fill takes a piece of the response's body while Filling.
func (l *Lookup) Fill(p []byte) { l.Filling = l.flight.Fill(p) }

// Commit stores the response while Filling. Call it before the client has the last byte, so that its next request is a hit.
func (l *Lookup) Commit() {
	l.Filling = false
	l.flight.Commit()
}

// Leave keeps the cache out of any further response.
func (l *Lookup) Leave() {
	if l.flight != nil {
		l.flight.Abort()
	}
	l.flight, l.Conditional, l.Filling, l.fate = nil, false, false, cache.NotAsked
}

// Close ends and counts a lookup that has a Route, and returns its result for the log.
func (l *Lookup) Close() string {
	l.Leave()
	l.Route.results[l.result].Inc()
	name := resultNames[l.result]
	*l = Lookup{key: l.key}
	return name
}

// AddConditions adds the cache's conditions to a request while Conditional.
func (l *Lookup) AddConditions(h *http1.Head) { h.EndLines(l.flight.AppendConditions(h.Buf)) }

// AddForwarded adds Cache-Status to a response that comes from an endpoint.
func (l *Lookup) AddForwarded(h *http1.Head) {
	h.EndLines(l.Answer.AppendForwarded(h.Buf, h.Status, l.fate))
}

// Lookup returns the first field of Answer that has this lower-case name.
func (l *Lookup) Lookup(name string) ([]byte, bool) {
	var h http1.Head
	h.EndLines(l.Answer.Head)
	return h.Lookup(name)
}

// Explain says, without effect, what the cache would do for a request: hit, stale, miss or pass.
func (r *Route) Explain(out *transform.Outgoing) string {
	var l Lookup
	if !l.open(r, out) {
		return resultNames[passed]
	}
	defer l.Leave()
	l.query.Request = onlyIfCached{out}
	if l.ask(); l.result == unavailable {
		l.result = miss
	}
	return resultNames[l.result]
}

// onlyIfCached is a request that wants nothing but a stored response, so that the cache starts no fetch.
type onlyIfCached struct{ *transform.Outgoing }

func (o onlyIfCached) FieldValue(name string, i int) (string, bool) {
	if name == "cache-control" {
		if i--; i < 0 {
			return "only-if-cached", true
		}
	}
	return o.Outgoing.FieldValue(name, i)
}

package cache

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// Flight is an upstream request whose response may be stored. One goroutine owns it and ends it with Commit or Abort. Others may
// wait for it.
type Flight struct {
	cache   *Cache
	policy  *Policy
	key     Key
	hash    uint64
	urlHash uint64
	second  uint64 // what the request says in the fields by which the latest variant was selected
	begun   mono.Time
	since   uint64   // purges before it
	base    *variant // what is being validated, or would be served on an error
	head    bool     // HEAD
	shared  bool     // others may wait for it

	why forward // why it went on its way

	credentials Credentials
	authorized  bool // whether the key leaves out a credential other than a cookie

	// For Begin and after it.
	request Request
	making  *variant // without its body
	body    []byte
	length  int64 // what the body must come to, or -1
	booked  int64 // bytes counted for head and body
	fate    Fate
	cookies lines // Set-Cookie fields of a 304, which are never stored

	// Under the mutex of the URL's shard.
	void    bool          // purged or invalidated meanwhile: must not be stored
	over    bool          // nothing will come any more
	useless bool          // and what came was not for all
	failed  bool          // something stale was sent instead
	landing mono.Time     // when the head came of what will be stored; 0: it has not
	done    chan struct{} // there if somebody waits; closed when over
}

// Fate is what the cache does with a response.
type Fate uint8

// From Forbidden on, the response is forwarded without being stored.
const (
	NotAsked  Fate = iota
	Stores         // give its body to Fill, then Commit
	Freshened      // the stored response is still valid: send Answer
	Failed         // it is an error, and Rescue has something to send instead
	Unmatched      // a 304 for another version: drop it and forward the client's original request
	Forbidden      // no-store, private, or a credential other than a cookie
	Unfit          // uncacheable method or status, or a partial response
	Silent         // no freshness lifetime, or stale without a validator
	Varies         // Vary is * or names too many fields
	Cookie         // Set-Cookie, a cookie in the request, or see Flight.mayBeOwn
	TooLarge
	NoRoom // too many bytes are being received
	fates
)

var fateText = [fates]string{"not asked", "stored", "freshened", "failed", "unmatched", "forbidden", "unfit", "silent", "varies", "cookie", "too large", "no room"}

func (f Fate) String() string { return fateText[f] }

func (c *Cache) newFlight(l *lookupState) *Flight {
	f := &Flight{cache: c, policy: l.q.Policy, hash: l.hash, begun: l.q.Now, since: c.purges.seq.Load(), base: l.base}
	f.key = Key{b: append([]byte(nil), l.q.Key.b...), url: l.q.Key.url, origin: l.q.Key.origin}
	f.urlHash = c.hash(f.key.URL())
	f.second = l.found.secondary(c.seed, l.q.Request)
	f.credentials = l.q.credentials()
	f.authorized = f.credentials.exposure(nil) == otherCredential
	if f.authorized {
		f.second = ^f.second
	}
	return f
}

// conditional reports whether the flight asks whether what is stored is still good.
func (f *Flight) conditional() bool {
	return f.base != nil && (f.base.etag != "" || f.base.lastModified != "")
}

// AppendConditions appends the header lines that validate the stored response (RFC 9111, section 4.3.1).
func (f *Flight) AppendConditions(b []byte) []byte {
	if !f.conditional() {
		return b
	}
	if f.base.etag != "" {
		b = lines(b).add("If-None-Match", f.base.etag)
	}
	if f.base.lastModified != "" {
		b = lines(b).add("If-Modified-Since", f.base.lastModified)
	}
	return b
}

// Begin examines the response head, which arrived at q.Now (wall by the wall clock). If nothing will be stored, it releases the
// waiters.
func (f *Flight) Begin(q *Query, r Response, wall time.Time) Fate {
	f.request = q.Request
	at := instant{q.Now, wall.Unix()}
	f.fate = f.begin(q, r, at)
	f.request = nil
	if f.fate >= Forbidden && !f.head {
		f.cache.counters.refused[f.fate].Add(1)
	}
	switch f.fate {
	case Failed: // who waits, waits for Rescue too
	case Stores:
		if !f.making.reusable(at.mono) {
			f.unshare(at.mono)
			f.release()
		}
		f.lands(at.mono)
	default:
		switch {
		case f.fate == Freshened:
			f.cache.counters.freshened.Add(1)
		case f.fate == Unmatched:
			f.forget()
		case r.Status() < 500:
			f.unshare(at.mono)
			// If a background refresh kept the stale response, users would never get a newer one.
			isBackground := q.Request == nil
			if !f.head && ofTarget(r.Status()) && (isBackground || f.speaksForBase()) {
				f.forget()
			}
		}
		f.land(f.fate != Freshened && f.fate != Unmatched)
	}
	return f.fate
}

// lands notes when the head came, for those who wait.
func (f *Flight) lands(now mono.Time) {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	f.landing = max(now, 1)
}

// unshare marks the URL so that later requests don't wait for a response that fits only one of them.
func (f *Flight) unshare(now mono.Time) {
	if f.shared {
		f.cache.markSolo(f.soloHash(), now)
		f.cache.noteShareable(f.hash, false)
	}
}

// forget removes what the response came instead of.
func (f *Flight) forget() {
	if f.base != nil {
		f.cache.dropVariants(f.hash, func(_ *resource, s *variant) bool { return s == f.base })
	}
}

func (f *Flight) begin(q *Query, r Response, at instant) Fate {
	switch status := r.Status(); {
	case status == 304 && f.conditional():
		return f.freshen(r, at)
	case failure(status) && f.rescuable(q.Request, q.Now):
		return Failed
	case f.head:
		return f.update(r, at)
	}
	d := responseDirectives(r)
	if why := f.storable(r, &d); why != Stores {
		return why
	}
	s := f.assess(r, &d, at)
	if !s.useful(&d, at.mono) {
		return Silent
	}
	if f.base != nil && ofTarget(f.base.status) && !ofTarget(s.status) { // An error never replaces a good response.
		return Unfit
	}
	if why := f.complete(s, r, &d, at); why != Stores {
		return why
	}
	if why := f.sharing(s); why != Stores {
		return why
	}
	f.making, f.length = s, -1
	if n, ok := number(first(r, "content-length")); ok {
		f.length = n
	}
	if f.length > f.cache.room(f.policy) {
		return TooLarge
	}
	if !f.book(s.weight()) {
		return NoRoom
	}
	return Stores
}

// failure reports whether a status is an error in the sense of RFC 5861, section 4.
func failure(status int) bool { return status == 500 || status >= 502 && status <= 504 }

// CanRescue reports whether Rescue would find a response. It changes nothing.
func (f *Flight) CanRescue(q *Query) bool { return q.Request != nil && f.rescuable(q.Request, q.Now) }

// Rescue returns the stored response after an upstream failure, if stale-if-error allows it. status is the upstream's, or 0 without
// a response.
func (f *Flight) Rescue(q *Query, status int) (a Answer, ok bool) {
	if !f.CanRescue(q) {
		return Answer{}, false
	}
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	f.failed = true
	s.mu.Unlock()
	f.land(true)
	a = Answer{cache: f.cache, Outcome: Stale, why: forStale, fwdStatus: status, detail: "stale-if-error"}
	a.serve(q, f.base)
	return a, true
}

// rescuable reports whether what is stored may be sent in place of an error to a request; nil is nobody's. What was purged
// since may not, and whoever waited for f may have been selected something else.
func (f *Flight) rescuable(r Request, now mono.Time) bool {
	if f.base == nil || f.outdated() {
		return false
	}
	d := blank
	if r != nil && !selects(f.base.vary, r) {
		return false
	}
	if r != nil && !f.policy.IgnoreClient {
		d = requestDirectives(r)
	}
	return f.base.forgives(&d, now)
}

// outdated reports whether what f is to validate was purged or invalidated meanwhile.
func (f *Flight) outdated() bool {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	void := f.void
	s.mu.Unlock()
	return void || f.cache.purges.hits(f.since, f.key.URL(), f.base.tags)
}

// soloHash is that under which is remembered that waiting is of no use: for who is known another than for the rest.
func (f *Flight) soloHash() uint64 { return soloHash(f.hash, f.authorized) }

func soloHash(hash uint64, authorized bool) uint64 {
	if authorized {
		return ^hash
	}
	return hash
}

// Fill adds the next piece of the body. It returns false once the response will not be stored.
func (f *Flight) Fill(p []byte) bool {
	if f.fate != Stores {
		return false
	}
	if n := len(f.body) + len(p); n > cap(f.body) && !f.grow(n) {
		f.cache.counters.refused[f.fate].Add(1)
		f.unshare(f.making.came)
		f.land(true)
		f.Abort()
		return false
	}
	f.body = append(f.body, p...)
	return true
}

// grow makes room for n bytes in all.
func (f *Flight) grow(n int) bool {
	most := f.cache.room(f.policy)
	if int64(n) > most {
		f.fate = TooLarge
		return false
	}
	size := int64(max(2*cap(f.body), minBody))
	if f.length >= 0 { // known, and yet not taken on trust
		size = min(max(size, firstBody), f.length)
	}
	size = max(int64(n), min(size, most))
	if !f.book(size - int64(cap(f.body))) {
		f.fate = NoRoom
		return false
	}
	f.body = append(make([]byte, 0, size), f.body...)
	return true
}

// book counts n more bytes as on their way, if there is room for them.
func (f *Flight) book(n int64) bool {
	c := f.cache
	most := c.maxFilling.Load()
	if f.booked+n > firstBody {
		most -= most / 4 // long bodies to slow clients leave room for short ones
	}
	if c.filling.Add(n) > most || c.lent.Load() > int64(c.mem.GetMaximum()) {
		c.filling.Add(-n)
		return false
	}
	f.booked += n
	return true
}

// Body returns the body so far. It is valid until Commit or Abort.
func (f *Flight) Body() []byte { return f.body }

// Commit ends f and reports whether the response was stored. Use Abort if the body was cut short.
func (f *Flight) Commit() bool {
	defer f.Abort()
	if f.fate != Stores || f.length >= 0 && int64(len(f.body)) != f.length {
		return false
	}
	f.fate = NotAsked
	s := f.making
	s.body = &body{bytes: f.body}
	if n := len(f.body); cap(f.body)-n > n/8 {
		s.body.bytes = append(make([]byte, 0, n), f.body...)
	}
	if !f.store(s, nil) {
		return false
	}
	f.cache.counters.stored.Add(1)
	if s.reusable(s.came) {
		f.cache.unmarkSolo(f.soloHash())
	}
	return true
}

// store puts s where it can be found, unless it has been purged or invalidated meanwhile; or, if it was made of what was stored, that is not
// stored any more.
func (f *Flight) store(s, of *variant) bool {
	c, stored := f.cache, false
	s.shareable = f.isShareable(s)
	c.noteShareable(f.hash, s.shareable)
	c.purges.mu.RLock()
	defer c.purges.mu.RUnlock()
	if !c.purges.hitLocked(f.since, f.key.URL(), s.tags) {
		c.update(f.hash, func(r *resource) *resource {
			if of != nil && !r.has(of) {
				return r
			}
			n := r.with(f, s)
			if stored = c.list(f); stored {
				return n
			}
			return r
		})
	}
	if !stored {
		c.counters.voided.Add(1)
	}
	return stored
}

// Abort ends f without storing anything, and releases its waiters. After Commit or Abort it does nothing.
func (f *Flight) Abort() {
	if f.fate == Stores {
		f.fate = NotAsked
	}
	f.cache.filling.Add(-f.booked)
	f.booked, f.body, f.making = 0, nil, nil
	f.land(false)
}

// launch notes that f is under way, or returns another flight that it may wait for.
func (c *Cache) launch(f *Flight, wait bool) *Flight {
	s := c.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.spotLocked(f.urlHash)
	for _, o := range p.flights {
		if wait && f.shared && o.shared && !o.void && !o.over && o.second == f.second && string(o.key.b) == string(f.key.b) {
			return o
		}
	}
	p.flights = append(p.flights, f)
	return nil
}

// Wait blocks until f ends, d passes or gone, which may be nil, is closed. It returns false if waiting again is pointless: the wait
// was cut short, or the response cannot be shared.
func (f *Flight) Wait(d time.Duration, gone <-chan struct{}) (again bool) {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	if f.over {
		defer s.mu.Unlock()
		return !f.useless
	}
	if f.done == nil {
		f.done = make(chan struct{})
	}
	done := f.done
	s.mu.Unlock()
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-done:
		s.mu.Lock()
		defer s.mu.Unlock()
		return !f.useless
	case <-t.C:
	case <-gone:
	}
	return false
}

// land takes f off the list and lets those go on who wait. useless says that they will find nothing. Only the first call does anything.
func (f *Flight) land(useless bool) {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.spots[f.urlHash]; p != nil {
		if i := slices.Index(p.flights, f); i >= 0 {
			p.flights = slices.Delete(p.flights, i, i+1)
			s.tidyLocked(f.urlHash, p)
		}
	}
	f.releaseLocked(useless)
}

// release lets those go on who wait, though f goes on too.
func (f *Flight) release() {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	f.releaseLocked(true)
}

func (f *Flight) releaseLocked(useless bool) {
	if f.over {
		return
	}
	f.over, f.useless = true, useless
	if f.done != nil {
		close(f.done)
	}
}

// Failed reports whether f was rescued with a stale response. Its waiters may then call Rescue too.
func (f *Flight) Failed() bool {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	return f.failed
}

// Over reports whether f is over, so that Wait returns at once.
func (f *Flight) Over() bool {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	return f.over
}

// Overtake releases f's waiters and returns true if its head arrived before since. It keeps a slow client from holding up others. f
// continues, and one waiter fetches for the rest.
func (f *Flight) Overtake(since mono.Time) bool {
	s := f.cache.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.over || f.landing == 0 || f.landing >= since {
		return false
	}
	f.releaseLocked(false)
	return true
}

package policy

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"weir/gateway/policy/busiest"
	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/strict"
)

const (
	maxActive     = 2000 // buckets that Activity returns
	storeBatch    = 16   // buckets in one call to the store
	storePeeksFor = 250 * time.Millisecond
)

// Activity is the recent traffic of one key at one policy.
type Activity struct {
	Key          string    `json:"key" doc:"The key, with secret values hashed."`
	Policy       string    `json:"policy" doc:"The policy's name."`
	Level        int       `json:"level" doc:"The policy's depth in its hierarchy. 0 means it has no parent."`
	Mode         string    `json:"mode" doc:"The policy's mode: enforce, shadow or off."`
	Action       string    `json:"action" doc:"What the policy does with requests over the limit: reject, queue or tag."`
	Algorithm    string    `json:"algorithm" doc:"The policy's algorithm, such as token_bucket or quota."`
	Scope        string    `json:"scope" doc:"The policy's scope: local, cluster or strict."`
	Limit        int64     `json:"limit" doc:"The limit that applies to the key, in units."`
	Window       string    `json:"window,omitempty" doc:"The period that the limit applies to, if the policy has one."`
	Burst        int64     `json:"burst" doc:"The burst size, in units."`
	Remaining    Remainder `json:"remaining" doc:"The units remaining, or null if unknown."`
	ResetAfterMS int64     `json:"reset_after_ms" doc:"Milliseconds until the limit fully resets. -1 means it resets when in-flight requests finish, and -2 means it never resets."`
	Allowed      uint64    `json:"allowed" doc:"The number of requests allowed since the key's bucket was created."`
	Refused      uint64    `json:"refused" doc:"The number of requests over the limit since the key's bucket was created."`
	Rate1m       Rates     `json:"rate_1m" doc:"The request rates over the last minute."`
	Rate1h       Rates     `json:"rate_1h" doc:"The request rates over the last hour, as a moving average."`
	Spent1m      float64   `json:"spent_1m" doc:"The units used per second over the last minute."`
	Recent       Recent    `json:"recent" doc:"The requests of the last minute, as counts."`
	LimitedSince time.Time `json:"limited_since,omitzero" doc:"When the key started being limited. Omitted if it is not being limited."`

	WrongCredentials bool `json:"wrong_credentials,omitempty" doc:"Whether the key is a client address that auth.failures or auth.guesses tracks for failed authentication."`
	UntrustedProxy   bool `json:"untrusted_proxy,omitempty" doc:"Whether the key has an address that sends most of a listener's requests, and claims to forward them for many clients."`

	Bucket    quota.Bucket `json:"-"`
	Cost      float64      `json:"-"` // of a request, on average
	Demand    float64      `json:"-"` // requests a second since LimitedSince; 0 if that is not known
	PerSecond float64      `json:"-"` // the limit; 0 for quotas and seats
	Watched   time.Time    `json:"-"` // since when
	Variant   uint64       `json:"-"` // of the policy, with the override that applies to the key
	Seen      time.Time    `json:"-"` // of the last request that is known
	Caller    quota.Caller `json:"-"` // of that request

	LastRefused time.Time `json:"-"` // zero without a refusal in the last minute, and at older releases

	IsIdle         bool `json:"-"` // whether the key has had no request in the last minute
	CountsMessages bool `json:"-"` // whether the units are the messages of streams, which Rate1m doesn't count one by one
}

// Recent counts a key's requests of up to a minute.
type Recent struct {
	Allowed uint64  `json:"allowed" doc:"The number of requests that were allowed."`
	Refused uint64  `json:"refused" doc:"The number of requests that were over the limit."`
	Seconds float64 `json:"seconds" doc:"The time that the counts cover. It is less than a minute while the key is new."`
}

// Plus adds another gateway's requests.
func (r Recent) Plus(other Recent) Recent {
	return Recent{Allowed: r.Allowed + other.Allowed, Refused: r.Refused + other.Refused, Seconds: max(r.Seconds, other.Seconds)}
}

// IsUsedUp reports whether the key is known to have too little left for another request of its usual cost.
func (a *Activity) IsUsedUp() bool { return a.Remaining >= 0 && float64(a.Remaining) < max(1, a.Cost) }

// mayStayUsedUp reports whether a key can still be at its limit after it has been idle for so long.
func (v *variant) mayStayUsedUp(idle time.Duration) bool {
	if v.policy.seats || v.Limit <= 0 {
		return false
	}
	return v.policy.Algorithm == "quota" || idle/2 < v.spec.Rate.Per // A sliding window also counts the one before.
}

// Remainder is the units that a bucket has left. It is negative, and null in JSON, if that is unknown.
type Remainder int64

// MarshalJSON implements json.Marshaler.
func (r Remainder) MarshalJSON() ([]byte, error) {
	if r < 0 {
		return []byte("null"), nil
	}
	return strconv.AppendInt(nil, int64(r), 10), nil
}

// Activity returns the buckets of this gateway's busiest keys, the most refused first. An idle key stays listed while its limit
// is used up. Activity does no I/O, so Remaining is unknown for strict policies until Refresh.
func (s *Set) Activity(now mono.Time) (all []Activity) {
	buckets := s.registry.callers.ActiveOr((*variant).mayStayUsedUp)
	slices.SortFunc(buckets, func(a, b busiest.Active[*variant]) int {
		return cmp.Or(cmp.Compare(b.Rate.Refused, a.Rate.Refused), cmp.Compare(b.Rate.Allowed, a.Rate.Allowed))
	})
	index := map[quota.Bucket]int{}
	for _, b := range buckets {
		last := s.current(b.Variant)
		if last == nil {
			continue
		}
		v := s.forCaller(s.inModeOfKey(s.applying(last, b.Values), b.Values), b.Caller)
		id := s.bucketOf(last, b.Key)
		if i, ok := index[id]; ok { // several callers of a check may share a bucket
			if seen := b.Seen.Wall(); seen.After(all[i].Seen) {
				all[i].Seen = seen
				all[i].Caller = b.Caller
				all[i].IsIdle = b.IsIdle
				all[i].setVariant(v)
			}
			continue
		}
		if v.count != last.count || v.exempt || len(all) == maxActive {
			continue
		}
		a := v.activity(id, b.Name)
		allowed, refused, _ := v.limiter.Counts(b.Key)
		a.Allowed, a.Refused = uint64(allowed), uint64(refused)
		a.Watched, a.Seen = b.First.Wall(), b.Seen.Wall()
		a.Caller = b.Caller
		a.Cost, a.Spent1m = b.Cost, b.Rate.Allowed*b.Cost
		a.Rate1m = Rates(b.Rate)
		a.Recent = Recent(b.Recent)
		a.IsIdle = b.IsIdle
		a.Demand = b.SinceLimited
		a.Rate1h = Rates(b.LastHour())
		if b.Rate.Refused > 0 {
			a.LimitedSince = b.LimitedSince().Wall().UTC().Truncate(time.Second)
			a.LastRefused = b.LastRefused().Wall()
		}
		if !v.inStore() {
			a.setLeft(v.peek(b.Key, 0, now))
		}
		if a.IsIdle && !v.inStore() && !a.IsUsedUp() {
			continue
		}
		index[id] = len(all)
		all = append(all, a)
	}
	return all
}

// Refresh brings the merged activity of all gateways up to date: each bucket gets the limit that applies to its key now, and what
// is left of it. It drops the buckets that keys have left, and the idle ones that have room again. It may ask the store of
// strict policies, for a quarter of a second.
func (s *Set) Refresh(merged []Activity, now mono.Time) (all []Activity) {
	var sightings []sighting
	var known []Activity
	keys := resolver{set: s}
	for _, a := range merged {
		last := s.variantOf(a.Policy, a.Variant, a.Bucket.Identity)
		if last == nil || s.bucketOf(last, a.Bucket.Hash) != a.Bucket { // of a gateway with another configuration
			all = append(all, a)
		} else if v := keys.applying(last, a.Key, a.Bucket.Hash, a.Caller); v.count == last.count && !v.exempt {
			known = append(known, a)
			sightings = append(sightings, sighting{v: v, key: a.Bucket.Hash, first: a.Watched, last: a.Seen})
		}
	}
	var stored []use
	var storedAt []int // in all
	for i, moved := range s.movedOn(sightings) {
		if moved {
			continue
		}
		a, v := known[i], sightings[i].v
		a.setVariant(v)
		if v.inStore() {
			stored, storedAt = append(stored, use{v: v, key: a.Bucket.Hash}), append(storedAt, len(all))
		} else if !v.sharesRate() {
			a.refreshLeft(v, now)
		}
		all = append(all, a)
	}
	for i, d := range s.peekStore(stored) {
		all[storedAt[i]].setLeft(d)
	}
	return slices.DeleteFunc(all, func(a Activity) bool { return a.IsIdle && !a.IsUsedUp() })
}

// peekStore returns what the store has left for the uses of strict policies. The result is shorter if the store fails or is slow.
func (s *Set) peekStore(uses []use) (ds []limiter.Decision) {
	if s.store == nil || len(uses) == 0 {
		return nil
	}
	size, began := storeBatch, time.Now()
	if s.store.Stats().BySlot { // each slot is a round trip, and all of a call's share one timeout
		size = 1
	}
	for batch := range slices.Chunk(uses, size) {
		asks, answers := make([]strict.Ask, len(batch)), make([]strict.Answer, len(batch))
		for i, u := range batch {
			asks[i] = strict.Ask{Policy: u.v.strict, Key: u.key, Soft: true}
		}
		if _, err := s.store.Peek(context.Background(), asks, answers); err != nil {
			break
		}
		for i := range answers {
			ds = append(ds, answers[i].Decision)
		}
		if time.Since(began) > storePeeksFor {
			break
		}
	}
	return ds
}

// refreshLeft reads what is left of a bucket. Of a rate with owners, a gateway that never saw the key knows nothing, so a lower
// remainder from another gateway stays.
func (a *Activity) refreshLeft(v *variant, now mono.Time) {
	d := v.peek(a.Bucket.Hash, 0, now)
	mayNotKnow := v.limiter.HasOwners() && !v.policy.Counts() && !v.policy.seats
	if !mayNotKnow || a.Remaining < 0 || d.Left < int64(a.Remaining) {
		a.setLeft(d)
	}
}

func (a *Activity) setLeft(d limiter.Decision) {
	a.Remaining, a.ResetAfterMS = Remainder(d.Left), Millis(d.Reset)
}

func (a *Activity) setVariant(v *variant) {
	a.Variant = v.share
	a.Mode = v.mode()
	a.CountsMessages = v.policy.countsMessages()
	a.Limit, a.Burst = v.Limit, v.Burst
	a.PerSecond = 0
	if r := v.spec.Rate; !v.policy.seats && v.policy.Algorithm != "quota" && v.Limit > 0 {
		a.PerSecond = float64(r.N) / r.Per.Seconds()
	}
}

func (v *variant) activity(id quota.Bucket, key string) Activity {
	p := v.policy
	a := Activity{Bucket: id, Key: key, Policy: p.Name, Level: p.Depth, Action: p.Action, Algorithm: p.Algorithm, Scope: p.Scope,
		Window: p.window, Remaining: notAsked}
	a.setVariant(v)
	return a
}

// Idle describes a bucket without traffic. It returns false if the policy has no such bucket at this gateway.
func (s *Set) Idle(policy string, id quota.Bucket, key string) (Activity, bool) {
	if p := s.byName[policy]; p != nil && !p.off {
		for _, v := range p.variants {
			if s.bucketOf(v, id.Hash) == id {
				return s.inModeOfKey(v, p.valuesOf(key, id.Hash)).activity(id, key), true
			}
		}
	}
	return Activity{}, false
}

// Tally is a policy's decisions at this gateway.
type Tally struct {
	Policy, Mode     string
	Key              string // the policy's name, followed by the mode if overrides set it
	Shared, Refuses  bool
	Allowed, Refused uint64
	NeedsStore       bool   // whether it refuses all requests while Redis is down
	Queues           bool   // whether its action is queue
	Departures       uint64 // clients that have left its queue

	Omitted []string // the dimensions that were missing from a request which this quota has lately refused
}

// Tallies returns the counters of each policy in each of its modes, without taking a lock.
func (s *Set) Tallies() []Tally {
	all := make([]Tally, 0, len(s.policies))
	now := mono.Now()
	for _, p := range s.policies {
		all = append(all, p.tally(p.shadowByDefault(), now))
		if p.modes != nil {
			all = append(all, p.tally(!p.shadowByDefault(), now))
		}
	}
	return all
}

func (p *policy) tally(shadow bool, now mono.Time) Tally {
	t := Tally{Policy: p.Name, Mode: modeName(shadow), Shared: p.Scope != "local", Refuses: !shadow && !p.tag}
	t.Key = p.Name
	if shadow != p.shadowByDefault() {
		t.Key += " " + t.Mode
	}
	t.Allowed, t.Refused = p.cellIn(shadow).Counts()
	if shadow && p.modes != nil { // The rest belongs to the tally of the enforced requests.
		return t
	}
	t.NeedsStore = p.Scope == "strict" && p.OnOutage == "closed"
	t.Queues = p.Action == "queue"
	t.Departures = p.departures.Load()
	if now.Sub(mono.Time(p.addressRefusedAt.Load())) < addressNoticeFor {
		t.Omitted = p.omittedNames(p.addressRefusedFor.Load())
	}
	return t
}

// addressNoticeFor is how long Tally.Omitted outlasts a refusal.
const addressNoticeFor = 10 * time.Minute

// noteRefusedAddress remembers the refusal of a request that was counted by address, if a quota refused it. It does not allocate.
func (u *use) noteRefusedAddress() {
	if !u.v.soft && u.p.Algorithm == "quota" {
		u.p.addressRefusedFor.Store(u.omitted)
		u.p.addressRefusedAt.Store(int64(mono.Now()))
	}
}

// CountDeparture counts a client that has left while it was waiting in a policy's queue.
func (s *Set) CountDeparture(policy string) {
	if p := s.byName[policy]; p != nil {
		p.departures.Add(1)
	}
}

package policy

import (
	"math"
	"slices"
	"strconv"
	"time"

	"weir/gateway/policy/limitfields"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/limiter"
)

// This file reports a request's limits in header fields, and in the body of a refusal.

const (
	maxShown   = 16                  // policies in a RateLimit field
	maxInteger = 999_999_999_999_999 // in a structured field (RFC 8941, section 3.3.1)
)

// AddFields adds the configured limit fields to a response: RateLimit-Policy and RateLimit (draft-ietf-httpapi-ratelimit-headers-10),
// and the older X-RateLimit fields. Only enforced policies are shown, the tightest first. The fields that h has
// already are merged with them.
func (b *Bill) AddFields(h *http1.Head) { b.addFields(h, b.decisions()) }

func (b *Bill) addFields(h *http1.Head, ds []limiter.Decision) {
	tight := b.tightest(ds)
	if tight < 0 {
		return
	}
	if b.set.conf.Headers.RateLimit != "off" {
		merges := limitfields.HasLists(h)
		shown := []int{tight}
		if len(ds) > 1 {
			shown = b.appendShown(append(make([]int, 0, maxShown), tight), ds)
		}
		b.addLists(h, ds, shown)
		if merges {
			limitfields.MergeLists(h, b.uses[tight].requestsLeft(&ds[tight]))
		}
	}
	if conf := &b.set.conf.Headers; conf.Legacy {
		u, d := &b.uses[tight], &ds[tight]
		legacy := limitfields.Legacy{Limit: u.v.Limit, Remaining: d.Left, Requests: u.requestsLeft(d), Renews: u.p.Window.Renews(),
			Reset: max(0, resetAfter(d)), Unix: conf.LegacyReset == "unix"}
		if legacy.Unix {
			legacy.Decided = time.Now().Add(b.decided.Sub(mono.Now()))
		}
		legacy.AddTo(h)
	}
}

// DelayReset keeps the X-RateLimit-Reset that AddFields has added from being earlier than a Retry-After of so many seconds.
func (b *Bill) DelayReset(h *http1.Head, seconds int64) {
	if b.set != nil && b.set.conf.Headers.Legacy {
		limitfields.DelayReset(h, seconds, b.set.conf.Headers.LegacyReset == "unix")
	}
}

// appendShown appends the other uses that the RateLimit fields show. shown has the tightest.
func (b *Bill) appendShown(shown []int, ds []limiter.Decision) []int {
	for i := range ds {
		if i == shown[0] || b.uses[i].v.soft || ds[i].Left == notAsked {
			continue
		}
		same := -1
		if b.calls != nil { // of a batch's keys at one policy, the tightest is shown
			same = slices.IndexFunc(shown, func(j int) bool { return b.uses[j].p == b.uses[i].p })
		}
		if same < 0 && len(shown) < maxShown {
			shown = append(shown, i)
		} else if same > 0 && ds[i].Left < ds[shown[same]].Left {
			shown[same] = i
		}
	}
	return shown
}

// addLists adds RateLimit-Policy and RateLimit, with a member for each of the shown uses.
func (b *Bill) addLists(h *http1.Head, ds []limiter.Decision, shown []int) {
	buf := append(h.Open("RateLimit-Policy"), b.uses[shown[0]].v.field...)
	for _, i := range shown[1:] {
		buf = append(append(buf, ", "...), b.uses[i].v.field...)
	}
	h.End(buf)

	buf = b.uses[shown[0]].appendState(h.Open("RateLimit"), &ds[shown[0]])
	for _, i := range shown[1:] {
		buf = b.uses[i].appendState(append(buf, ", "...), &ds[i])
	}
	h.End(buf)
}

// appendState appends u's member of RateLimit.
func (u *use) appendState(buf []byte, d *limiter.Decision) []byte {
	buf = append(append(buf, u.v.text.Quoted...), ";r="...)
	buf = strconv.AppendInt(buf, min(d.Left, maxInteger), 10)
	if t := resetSeconds(d); t >= 0 && u.p.Window.Renews() {
		buf = strconv.AppendInt(append(buf, ";t="...), t, 10)
	}
	return buf
}

// tightest returns the enforced policy that has refused the request, or else the first that would refuse more requests like it.
// It returns -1 if there is none.
func (b *Bill) tightest(ds []limiter.Decision) int {
	t := -1
	for i := range ds {
		switch d, u := &ds[i], &b.uses[i]; {
		case u.v.soft || d.Left == notAsked:
		case !d.OK:
			return b.longestRefused(ds, i)
		case t < 0 || u.isTighter(d, &b.uses[t], &ds[t]):
			t = i
		}
	}
	return t
}

// longestRefused returns the use that must wait longest among a batch's keys at the policy of use first.
func (b *Bill) longestRefused(ds []limiter.Decision, first int) int {
	longest := first
	for i := first + 1; i < len(ds); i++ {
		if b.uses[i].p == b.uses[first].p && !ds[i].OK && ds[i].Retry > ds[longest].Retry {
			longest = i
		}
	}
	return longest
}

// isTighter reports whether u, with the decision d, runs out before other does.
func (u *use) isTighter(d *limiter.Decision, other *use, its *limiter.Decision) bool {
	left, otherLeft := u.requestsLeft(d), other.requestsLeft(its)
	switch {
	case left != otherLeft:
		return left < otherLeft
	case u.p.seats != other.p.seats:
		return other.p.seats
	case left == math.MaxInt64: // Neither is spent, as in a check that only looks.
		return d.Left < its.Left
	}
	return d.Reset > its.Reset // The client would have to wait longer.
}

// requestsLeft returns how many more requests of u's cost would pass, one after the other. Those never use up a concurrency limit,
// and nobody knows whether they use up a limit that charges only after the response.
func (u *use) requestsLeft(d *limiter.Decision) int64 {
	switch n := u.n; {
	case !d.OK, u.probes && d.Left == 0:
		return 0
	case n == 0 || u.p.seats:
		return math.MaxInt64
	case n > 1:
		return d.Left / n
	}
	return d.Left
}

// resetAfter returns when a refused request would pass, or else when the bucket is full again; -1 if that is unknown or never.
func resetAfter(d *limiter.Decision) time.Duration {
	switch {
	case !d.OK && d.Retry == limiter.Unknown, d.Reset == limiter.Unknown, d.Reset == limiter.Never:
		return -1
	case !d.OK && d.Retry != limiter.Never:
		return d.Retry
	}
	return d.Reset
}

// resetSeconds is resetAfter in seconds.
func resetSeconds(d *limiter.Decision) int64 {
	after := resetAfter(d)
	if after == -1 {
		return -1
	}
	return verdict.RoundUp(after, time.Second)
}

// AddTags adds Weir-Limited to a request that is over limits with action: tag.
func (b *Bill) AddTags(h *http1.Head) {
	if !b.tagged {
		return
	}
	buf, sep := h.Open("Weir-Limited"), ""
	for i, d := range b.decisions() {
		if u := &b.uses[i]; u.tags() && b.firstOver(i, d) {
			buf, sep = append(append(buf, sep...), u.v.text.Quoted...), ", "
		}
	}
	h.End(buf)
}

// firstOver reports whether use i is over its limit, and the first such use of its policy. A batch may have several.
func (b *Bill) firstOver(i int, d limiter.Decision) bool {
	if d.OK {
		return false
	}
	for j, earlier := range b.decisions()[:i] {
		if !earlier.OK && b.uses[j].p == b.uses[i].p {
			return false
		}
	}
	return true
}

// AppendViolated appends the members of a JSON array: the name of first, then the other policies that would have refused too.
func (b *Bill) AppendViolated(buf []byte, first *verdict.Limit) []byte {
	buf = append(buf, first.Quoted...)
	if len(b.uses) == 1 && &b.uses[0].v.text == first {
		return buf
	}
	for i, d := range b.decisions() {
		if u := &b.uses[i]; b.firstOver(i, d) && !u.v.soft && u.p.Name != first.Policy {
			buf = append(append(buf, ','), u.v.text.Quoted...)
		}
	}
	return buf
}

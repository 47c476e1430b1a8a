package strict

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"weir/limiter"
)

// maxNum keeps the sum of two fractions exact in Lua, maxUnits that of two counts.
const (
	maxNum   = exact / 2
	maxUnits = exact / 2
)

// Policy is a limit compiled for the script. It is immutable once it is used.
type Policy struct {
	id     uint64
	former []uint64 // see Inherit
	mirror bool     // see Mirror
	spec   limiter.Spec
	kind   byte // of the script: t, w, s, c

	estimates *Policy // It holds the estimates as seats. See TrackEstimates.

	// token and leaky buckets
	unitCost
	full   span
	wait   int64 // microseconds
	smooth bool

	// fixed and sliding windows
	length int64  // microseconds
	p, q   uint64 // an instant of t microseconds is in sub-window floor(t·p/q)

	middle []any // what every step of the policy passes to the script after its own numbers
}

// NewPolicy compiles spec, and rejects limits that Redis cannot count exactly. id is part of the Redis keys, so it must be stable
// across gateways and reloads. Quotas, windows and concurrency limits with the same id share each key's count, whatever their limits.
func NewPolicy(id uint64, spec limiter.Spec) (*Policy, error) {
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	p := &Policy{id: id, spec: spec}
	switch spec.Algorithm {
	case limiter.TokenBucket, limiter.LeakyBucket:
		return p, p.bucket()
	case limiter.SlidingWindow:
		return p, p.sliding()
	case limiter.FixedWindow, limiter.Quota:
		return p, p.window()
	case limiter.Concurrency:
		p.kind = 'c'
		return p, p.countable()
	}
	return nil, fmt.Errorf("the %v algorithm cannot be strict, because each gateway determines its own rate", spec.Algorithm)
}

// With returns p with another limit and burst. It counts in the same keys, so what they have spent stays spent.
func (p *Policy) With(spec limiter.Spec) (*Policy, error) {
	other, err := NewPolicy(p.id, spec)
	if err != nil {
		return nil, err
	}
	other.former = p.former
	other.mirror = p.mirror
	other.estimates = p.estimates
	return other, nil
}

// countable refuses a limit that is not exact in a float64.
func (p *Policy) countable() error {
	if p.spec.Rate.N > maxUnits {
		return fmt.Errorf("a limit of %d units is too high: a strict limit can be at most %d", p.spec.Rate.N, int64(maxUnits))
	}
	return nil
}

// whole refuses a window that the server's clock, of microseconds, cannot cut.
func (p *Policy) whole() error {
	if p.spec.Rate.Per%time.Microsecond != 0 {
		return fmt.Errorf("the window of a strict limit must be a whole number of microseconds, not %v", p.spec.Rate.Per)
	}
	p.length = p.spec.Rate.Per.Microseconds()
	return p.countable()
}

func (p *Policy) bucket() error {
	r := p.spec.Rate
	hi, fine := bits.Mul64(uint64(r.N), 1000)
	if hi == 0 {
		g := gcd(fine, uint64(r.Per))
		p.unitCost = unitCost{num: fine / g, per: uint64(r.Per) / g}
	}
	if hi != 0 || p.num > maxNum {
		return fmt.Errorf("a rate of %d per %v is too fine-grained for a strict limit", r.N, r.Per)
	}
	p.kind, p.full = 't', p.cost(r.Burst)
	p.wait = p.spec.MaxWait.Microseconds()
	p.smooth = p.spec.Algorithm == limiter.LeakyBucket && p.wait > 0
	smooth := int64(0)
	if p.smooth {
		smooth = 1
	}
	p.middle = []any{p.wait, smooth, fmt.Sprintf("%d/%d", p.per, p.num)}
	return nil
}

func (p *Policy) sliding() error {
	if err := p.whole(); err != nil {
		return err
	}
	parts := uint64(p.spec.Parts)
	if p.length < int64(parts) {
		return fmt.Errorf("a window of %v is too short for %d sub-windows of at least one microsecond", p.spec.Rate.Per, parts)
	}
	g := gcd(parts, uint64(p.length))
	p.p, p.q = parts/g, uint64(p.length)/g
	p.kind = 's'
	life := 2*(p.length/1000+1) + 1000 // milliseconds: a sub-window is no longer than a window
	p.middle = []any{p.spec.Rate.N, int64(p.p), int64(p.q), int64(parts), life}
	return nil
}

func (p *Policy) window() error {
	p.kind = 'w'
	if p.spec.Algorithm == limiter.FixedWindow {
		if err := p.whole(); err != nil {
			return err
		}
		p.middle = []any{p.spec.Rate.N, p.length, int64(0), int64(0), int64(0)}
	}
	return p.countable()
}

// periods are the ends of the period of a quota that t, in microseconds since 1970, is in, and of the nearer neighbour of it.
func (p *Policy) periods(t int64) (from, mid, till int64) {
	start, end := p.spec.Calendar.Around(time.UnixMicro(t))
	from, mid = start.UnixMicro(), end.UnixMicro()
	if t-from < mid-t {
		before, _ := p.spec.Calendar.Around(start.Add(-time.Microsecond))
		return before.UnixMicro(), from, mid
	}
	_, after := p.spec.Calendar.Around(end)
	return from, mid, after.UnixMicro()
}

// begin is the first microsecond of sub-window k.
func (p *Policy) begin(k int64) int64 {
	hi, lo := bits.Mul64(uint64(k), p.q)
	if hi >= p.p {
		return exact
	}
	q, r := bits.Div64(hi, lo, p.p)
	if r > 0 {
		q++
	}
	return int64(min(q, exact))
}

// back is how long until what was spent in sub-window k counts no more.
func (p *Policy) back(k, now int64) time.Duration {
	return time.Duration(p.begin(k+int64(p.spec.Parts)+1)-now) * time.Microsecond
}

// key names the bucket of k. The braces are what a cluster chooses the slot by.
func (p *Policy) key(prefix string, k, group limiter.Key) string {
	b := make([]byte, 0, len(prefix)+96)
	b = append(b, prefix...)
	b = append(b, ':', '{')
	own := group == (limiter.Key{}) || group == k
	if own {
		group = k
	}
	b = appendHex(b, group)
	b = append(b, '}', ':', p.kind)
	b = strconv.AppendUint(b, p.id, 16)
	if !own {
		b = append(b, ':')
		b = appendHex(b, k)
	}
	return string(b)
}

// withID returns the name that key has in the policy with the given id. It is in the same slot.
func withID(key string, id uint64) string {
	start := strings.IndexByte(key, '}') + len("}:w")
	end := len(key)
	if n := strings.IndexByte(key[start:], ':'); n >= 0 {
		end = start + n
	}
	return key[:start] + strconv.FormatUint(id, 16) + key[end:]
}

func appendHex(b []byte, k limiter.Key) []byte {
	const digits = "0123456789abcdef"
	for _, w := range [2]uint64{k.Hi, k.Lo} {
		for s := 60; s >= 0; s -= 4 {
			b = append(b, digits[w>>s&15])
		}
	}
	return b
}

// longest is the most that a bucket owes, in microseconds: 2^61 ns, as in package limiter.
const longest = (1 << 61) / 1000

// exact is what Lua counts up to without rounding: sums of two numbers below half of it are exact.
const exact = 1 << 53

// span is a length of time or an instant of exactly us + frac/num microseconds, where num is the rate's and 0 ≤ frac < num.
type span struct {
	us   int64
	frac uint64
}

func (a span) after(b span) bool { return a.us > b.us || a.us == b.us && a.frac > b.frac }

// until is the time from now to the first whole microsecond, of which the server's clock is made, that is not before a.
func (a span) until(now int64) time.Duration {
	if a.frac > 0 {
		a.us++
	}
	return time.Duration(a.us-now) * time.Microsecond
}

// unitCost is a rate made ready: a unit costs per/num microseconds, in lowest terms.
type unitCost struct{ num, per uint64 }

// cost is the time that n units take to refill, at most longest.
func (p unitCost) cost(n int64) span {
	hi, lo := bits.Mul64(uint64(n), p.per)
	if hi >= p.num {
		return span{us: longest}
	}
	us, frac := bits.Div64(hi, lo, p.num)
	if us >= longest {
		return span{us: longest}
	}
	return span{int64(us), frac}
}

// units is how many whole units refill in s, which is no longer than a burst.
func (p unitCost) units(s span) int64 {
	hi, lo := bits.Mul64(uint64(s.us), p.num)
	lo, carry := bits.Add64(lo, s.frac, 0)
	n, _ := bits.Div64(hi+carry, lo, p.per)
	return int64(n)
}

func (p unitCost) add(a, b span) span {
	s := span{a.us + b.us, a.frac + b.frac}
	if s.frac >= p.num {
		s.frac -= p.num
		s.us++
	}
	return s
}

func (p unitCost) sub(a, b span) span {
	s := span{a.us - b.us, a.frac - b.frac}
	if a.frac < b.frac {
		s.frac += p.num
		s.us--
	}
	return s
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// slots is how many parts the keys of a cluster are in.
const slots = 1 << 14

// crcTable is of CRC-16/XMODEM, polynomial 0x1021.
var crcTable = func() (t [256]uint16) {
	for i := range t {
		c := uint16(i) << 8
		for range 8 {
			if c&0x8000 != 0 {
				c = c<<1 ^ 0x1021
			} else {
				c <<= 1
			}
		}
		t[i] = c
	}
	return t
}()

// slotOf is the slot of a key: of what is between the first brace and the next, unless that is nothing.
func slotOf(key string) uint16 {
	if i := strings.IndexByte(key, '{'); i >= 0 {
		if n := strings.IndexByte(key[i+1:], '}'); n > 0 {
			key = key[i+1 : i+1+n]
		}
	}
	c := uint16(0)
	for i := range len(key) {
		c = c<<8 ^ crcTable[byte(c>>8)^key[i]]
	}
	return c % slots
}

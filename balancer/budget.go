package balancer

import (
	"sync"
	"sync/atomic"

	"weir/internal/base/mono"
)

// BudgetConfig bounds retries.
type BudgetConfig struct {
	Ratio        float64 // retries per first attempt, over the last 10 s
	MinPerSecond float64 // retries for a pool with little traffic, averaged over the last 10 s and shared by the fleet
}

// Budget keeps retries from multiplying the load on a failing pool. Let r = Ratio × first attempts in the last 10 s, and m = 10 ×
// MinPerSecond / nodes. The last 10 s may contain this many retries:
//
//	r + max(0, m − r/2)
//
// An idle pool gets m. From r = 2m on only r counts, so a busy pool sees at most (1 + Ratio) × its requests. In any 10 s a fleet
// retries at most Ratio × the first attempts of 20 s, plus 10 × MinPerSecond. This is Finagle's RetryBudget with a window instead
// of a bucket, and a fading minimum. Request is one CAS; Retry takes a mutex. Safe for concurrent use.
type Budget struct {
	seen    window // a: first attempts, b: retries
	cfg     atomic.Pointer[BudgetConfig]
	nodes   atomic.Int64 // that share the minimum; 0 is 1
	refused atomic.Uint64
	mu      sync.Mutex // one Retry at a time, so that two cannot take the last one
}

// Request counts a first attempt.
func (b *Budget) Request(now mono.Time) { b.seen.add(1, 0, now) }

// Retry takes one retry from the budget, or returns false.
func (b *Budget) Retry(now mono.Time) bool {
	c := b.cfg.Load()
	b.mu.Lock()
	defer b.mu.Unlock()
	requests, retries := b.seen.sum(now)
	earned := c.Ratio * float64(requests)
	least := windowSeconds * c.MinPerSecond / float64(max(b.nodes.Load(), 1))
	if float64(retries)+1 > earned+max(0, least-earned/2) {
		b.refused.Add(1)
		return false
	}
	b.seen.add(0, 1, now)
	return true
}

// Share divides the minimum among n gateways, including this one; n < 1 means 1. It survives Reconfigure. If the share is less than
// one retry, first attempts must earn the rest. The fleet may overshoot while nodes disagree on n, and for 10 s after.
func (b *Budget) Share(n int) { b.nodes.Store(int64(n)) }

// window counts two kinds of things over the last 10 seconds: the present second and the nine before it, so what it covers
// is between 9 and 10 s long. Adding is one CAS; nothing needs to be told that time passes. Safe for concurrent use; a sum
// taken during additions has seen some of them.
type window struct {
	seconds [windowSeconds]atomic.Uint64 // second (20 bits), a (22), b (22)
}

const (
	windowSeconds = 10
	fieldBits     = 22
	fieldMask     = 1<<fieldBits - 1
	secondBits    = 64 - 2*fieldBits
	secondMask    = 1<<secondBits - 1
)

// add counts a and b (each 0 or 1) at now. A now 10 s or more before the newest is not counted. Counts stop at 4,194,303 a second.
func (w *window) add(a, b uint64, now mono.Time) {
	second := uint64(now) / 1e9 & secondMask
	cell := &w.seconds[second%windowSeconds]
	for {
		old := cell.Load()
		next := second<<(2*fieldBits) | a<<fieldBits | b
		if at := old >> (2 * fieldBits); at == second {
			next = second<<(2*fieldBits) | min(old>>fieldBits&fieldMask+a, fieldMask)<<fieldBits | min(old&fieldMask+b, fieldMask)
		} else if old != 0 && (at-second)&secondMask < secondMask/2 {
			return
		}
		if cell.CompareAndSwap(old, next) {
			return
		}
	}
}

// sum returns the counts of the window that ends at now.
func (w *window) sum(now mono.Time) (a, b uint64) { return w.sumLast(windowSeconds, now) }

// sumLast returns the counts of the window's last seconds, including the present one.
func (w *window) sumLast(seconds uint64, now mono.Time) (a, b uint64) {
	second := uint64(now) / 1e9 & secondMask
	for i := range w.seconds {
		v := w.seconds[i].Load()
		if (second-v>>(2*fieldBits))&secondMask < seconds {
			a += v >> fieldBits & fieldMask
			b += v & fieldMask
		}
	}
	return a, b
}

func (w *window) reset() {
	for i := range w.seconds {
		w.seconds[i].Store(0)
	}
}

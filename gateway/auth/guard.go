package auth

import (
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"

	"weir/gateway/policy/busiest"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
)

// Two limits apply to each address, at each gateway.
//
// The failure limit turns 401 into 429. It can't stop guessing, because a valid proof passes it, and so tells itself apart.
//
// The guess limits do. A proof that could be guessed, and is not known to be valid, waits for a turn before it is checked. A valid
// one gets its turn back, and is remembered. So only the first use of such a proof can suffer from a neighbour's flood.
var (
	keyGuessRate      = limiter.Rate{N: 10, Per: time.Second, Burst: 1000}
	passwordGuessRate = limiter.Rate{N: 1, Per: time.Second, Burst: 50}
)

const (
	maxTurnWait   = 2 * time.Second
	maxBcryptWait = 5 * time.Second
	limiterBytes  = 8 << 20 // for each limit: about 140,000 addresses, beyond which new ones share buckets
	knownSlots    = 1 << 16
)

// guard bounds what clients without valid proof can make the gateway do. It is safe for concurrent use.
type guard struct {
	failures, keyGuesses, passwordGuesses, serviceGuesses *limiter.Limiter

	suspects *busiest.Callers[struct{}] // the addresses that fail most

	bcrypts chan struct{} // has a value for each running check of a password
	seed    maphash.Seed

	// known has the hashes of short keys that exist, and of credentials that a service has accepted. A new one replaces whatever
	// is in its slot.
	known *[knownSlots]atomic.Uint64
}

func newGuard() *guard {
	return &guard{
		failures:        newLimiter(limiter.Rate{N: 1, Per: time.Second, Burst: 1}, 0), // until setLimit
		keyGuesses:      newLimiter(keyGuessRate, maxTurnWait),
		passwordGuesses: newLimiter(passwordGuessRate, maxTurnWait),
		serviceGuesses:  newLimiter(keyGuessRate, maxTurnWait),
		suspects:        busiest.NewCallers[struct{}](mono.Now()),
		bcrypts:         make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		seed:            maphash.MakeSeed(),
		known:           new([knownSlots]atomic.Uint64),
	}
}

func newLimiter(rate limiter.Rate, wait time.Duration) *limiter.Limiter {
	l, err := limiter.New("auth", limiter.Spec{Algorithm: limiter.TokenBucket, Rate: rate, MaxWait: wait}, limiter.Options{MaxBytes: limiterBytes})
	if err != nil {
		panic("BUG: auth: " + err.Error())
	}
	return l
}

// failureLimit is auth.failures.
type failureLimit struct {
	rate limiter.Rate
	text verdict.Limit
}

func newFailureLimit(c config.Auth) failureLimit {
	n := int64(c.Failures)
	text := limitText(FailureLimit, fmt.Sprintf("%d invalid keys, tokens or passwords per %v", n, c.FailureWindow))
	text.Units = func() int64 { return n }
	text.Window = c.FailureWindow.String()
	return failureLimit{rate: limiter.Rate{N: n, Per: c.FailureWindow, Burst: n}, text: text}
}

func limitText(name, allows string) verdict.Limit {
	return verdict.Limit{Policy: name, Quoted: `"` + name + `"`, Allows: allows}
}

var guessLimit = limitText(GuessLimit, "only a few unknown credentials per second from one address")

func (g *guard) setLimit(l failureLimit, now mono.Time) {
	if err := g.failures.SetSpec(limiter.Spec{Algorithm: limiter.TokenBucket, Rate: l.rate}, now); err != nil {
		panic("BUG: auth.failures passed validation: " + err.Error())
	}
}

// address is the client of an attempt, as the guard counts it.
type address struct {
	guard   *guard
	key     limiter.Key // of its buckets
	network string      // as an operator is shown it; "": it is not shown
}

// address returns the client's address. Explained requests share one, as their address is only claimed.
func (a *attempt) address() address {
	from := address{guard: a.set.registry.guard}
	if a.dry {
		from.key = a.req.Hash("explain")
		return from
	}
	if !a.req.Client.IsValid() { // a check need not name one, and its key then tells its clients apart
		key, _ := a.req.Dimension(a.req.Rules.Key)
		from.key = a.req.Hash("check " + key)
		return from
	}
	from.network = a.req.Network()
	from.key = a.req.Hash(from.network)
	return from
}

// fail counts a wrong proof, and refuses if the address has had too many.
func (g *guard) fail(from address, limit *failureLimit) verdict.Verdict {
	now := mono.Now()
	from.suspect(g.failures, now)
	if d := g.failures.Take(from.key, 1, now); !d.OK {
		return verdict.Verdict{Reason: verdict.Limited, Limit: &limit.text, Retry: d.Retry}
	}
	return verdict.Verdict{}
}

// turn is the right to check one guess. The zero value is ready for await.
type turn struct{ charge *limiter.Charge }

// await waits for a turn, or refuses if that would take too long.
func (t *turn) await(guesses *limiter.Limiter, from address) verdict.Verdict {
	t.charge = new(limiter.Charge)
	t.charge.Add(guesses, from.key, 1)
	if now := mono.Now(); t.charge.Take(now) >= 0 {
		from.suspect(guesses, now)
		return verdict.Verdict{Reason: verdict.Limited, Limit: &guessLimit, Retry: t.charge.Decisions()[0].Retry}
	}
	time.Sleep(t.charge.Wait()) //nolint:forbidigo // the limiter has scheduled this turn, and bounds the wait
	return verdict.Verdict{}
}

// refund gives the turn back, as the proof was no wrong guess.
func (t *turn) refund() { t.charge.Refund(mono.Now()) }

// knows reports whether a secret was remembered, and so is no guess.
func (g *guard) knows(secret string) bool {
	hash := maphash.String(g.seed, secret)
	set := g.knownSet(hash)
	for i := range set {
		if set[i].Load() == hash {
			return true
		}
	}
	return false
}

func (g *guard) remember(secret string) {
	hash := maphash.String(g.seed, secret)
	set := g.knownSet(hash)
	for i := range set {
		if set[i].CompareAndSwap(0, hash) || set[i].Load() == hash {
			return
		}
	}
	set[rand.IntN(len(set))].Store(hash)
}

// knownSet returns the slots that may hold a hash. With a single slot, one in seven of 10,000 keys would keep evicting another.
func (g *guard) knownSet(hash uint64) []atomic.Uint64 {
	const size = 8 // one cache line
	return g.known[hash%(knownSlots/size)*size:][:size]
}

// beginBcrypt waits until fewer passwords are being checked than half the processors. If it reports true, call endBcrypt.
func (g *guard) beginBcrypt() bool {
	select {
	case g.bcrypts <- struct{}{}:
		return true
	case <-time.After(maxBcryptWait):
		return false
	}
}

func (g *guard) endBcrypt() { <-g.bcrypts }

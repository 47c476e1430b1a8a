package auth

import (
	"cmp"
	"slices"

	"weir/gateway/policy/busiest"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file names the addresses that send wrong proofs. No policy sees those requests, and the guard's limiters know only hashes.

// The names of the guard's limits, as refusals give them.
const (
	FailureLimit = "auth.failures"
	GuessLimit   = "auth.guesses"
)

// maxSuspects keeps a flood from many addresses from filling the list of limited clients.
const maxSuspects = 100

// Suspect is the bucket of an address that has sent a wrong proof in the last minute, or has been refused a turn to guess.
// Its Name is the address.
type Suspect struct {
	busiest.Active[struct{}]
	LimitName string // FailureLimit or GuessLimit
}

// suspect notes that the address has sent a wrong proof, or too many guesses. l is the limiter that counts it.
func (from address) suspect(l *limiter.Limiter, now mono.Time) {
	if from.network == "" {
		return
	}
	g := from.guard
	weight := g.suspects.Sample(now)
	if weight == 0 {
		return
	}
	number := slices.Index([]*limiter.Limiter{g.failures, g.keyGuesses, g.passwordGuesses, g.serviceGuesses}, l)
	g.suspects.Note(busiest.Request{Start: now, Weight: weight}, []busiest.Use[struct{}]{{
		Caller: []byte(from.network),
		Limit:  busiest.Limit[struct{}]{Count: uint64(number), Limiter: l},
		Key:    from.key,
		Units:  1,
	}})
}

// Tick measures the rates of the suspects. Call it at least once a second.
func (g *Registry) Tick(now mono.Time) { g.guard.suspects.Tick(now) }

// Suspects returns the suspects that are refused most, and then those that fail most.
func (g *Registry) Suspects() (all []Suspect) {
	buckets := g.guard.suspects.Active()
	slices.SortFunc(buckets, func(a, b busiest.Active[struct{}]) int {
		return cmp.Or(cmp.Compare(b.Rate.Refused, a.Rate.Refused), cmp.Compare(b.Rate.Allowed, a.Rate.Allowed))
	})
	for _, b := range buckets[:min(len(buckets), maxSuspects)] {
		s := Suspect{Active: b, LimitName: GuessLimit}
		if b.Limiter == g.guard.failures {
			s.LimitName = FailureLimit
		}
		all = append(all, s)
	}
	return all
}

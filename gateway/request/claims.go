package request

import (
	"math/bits"
	"slices"

	"weir/gateway/verdict"
	"weir/internal/match/expr"
)

// A Limit says which requests a policy applies to.
type Limit struct {
	Routes []string      // empty: all but those in Except
	Except []string      // routes that only get the policies which name them
	Dims   []int         // each must have a value
	When   *expr.Program // nil: always

	Omittable uint64 // a bit for each of Dims that the client's address can stand in for

	// These are set if the policy is enforced only for some requests.
	Modes      []*expr.Program // the conditions that decide it
	IsInShadow func(*Request) bool
}

// guardedLimit is a limit that applies or not depending on claims. The masks have a bit for each dimension.
type guardedLimit struct {
	Limit
	claims  uint64 // the claims without a default that it reads
	inWhen  uint64 // those of them that When reads
	inModes uint64 // those of them that Modes read
	derived uint64 // the expressions through which it reads them
}

// maxTrials bounds how many combinations of a token's values are tried for one limit. A token with more is refused.
const maxTrials = 4096

// GuardClaims notes a limit. A claim with several values leaves its dimension without a value, unless that has a default.
// [Request.Authenticate] refuses a token that skips the limit for this reason alone.
func (s *Rules) GuardClaims(l Limit) {
	g := guardedLimit{Limit: l}
	for _, when := range l.Modes {
		g.noteClaims(s, when.Uses())
	}
	g.inModes, g.claims = g.claims, 0
	if l.When != nil {
		g.noteClaims(s, l.When.Uses())
	}
	g.inWhen = g.claims
	g.noteClaims(s, l.Dims)
	g.claims |= g.inModes
	if g.claims != 0 {
		s.limits = append(s.limits, g)
		s.claims |= g.claims
	}
}

func (g *guardedLimit) noteClaims(s *Rules, dims []int) {
	for _, i := range dims {
		if !s.FromToken(i) {
			continue
		}
		if d := &s.Dimensions[i]; d.prog != nil {
			g.derived |= 1 << i
			g.noteClaims(s, d.prog.Uses())
		} else if d.def == "" {
			g.claims |= 1 << i
		}
	}
}

func (l *Limit) covers(route string) bool {
	if len(l.Routes) == 0 {
		return !slices.Contains(l.Except, route)
	}
	return slices.Contains(l.Routes, route)
}

// checkClaims refuses a valid token that skips a limit, although the limit would apply to one of a claim's values.
func (r *Request) checkClaims() verdict.Verdict {
	compound := r.compoundClaims()
	if compound == 0 {
		return verdict.Verdict{}
	}
	for i := range r.Rules.limits {
		l := &r.Rules.limits[i]
		if open := l.claims & compound; open != 0 && l.covers(r.Route) && r.skips(l, open) {
			claim := r.Rules.Dimensions[bits.TrailingZeros64(open)].arg
			detail := "a limit uses the claim " + claim + ", which is a list or an object in this token: use a token in which the claim has a single value"
			return verdict.Verdict{Reason: verdict.Forbidden, Detail: detail}
		}
	}
	return verdict.Verdict{}
}

// compoundClaims returns a bit for each guarded dimension that has no value because its claim is a list or an object.
func (r *Request) compoundClaims() (dims uint64) {
	if r.token.claims == nil {
		return 0
	}
	for rest := r.Rules.claims; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros64(rest)
		if !r.token.claims.IsCompound(r.Rules.Dimensions[i].arg) {
			continue
		}
		if _, ok := r.Dimension(i); !ok { // a key or a check's metadata may give it a value
			dims |= 1 << i
		}
	}
	return dims
}

// skips reports whether l doesn't apply to r, but would if each of the open dimensions had one of its claim's values.
func (r *Request) skips(l *guardedLimit, open uint64) bool {
	if r.meets(l, l.When) || r.lacksRequiredValue(l.When, open) {
		return false
	}
	before := r.saveDimensions()
	defer r.restoreDimensions(&before)
	trials := 0
	return r.meetsWithSomeValue(l, l.When, open, &trials)
}

// lacksRequiredValue reports whether a condition such as group == "a" names none of the claim's values. That saves trying each one.
func (r *Request) lacksRequiredValue(when *expr.Program, open uint64) bool {
	if when == nil {
		return false
	}
	eq, implied := when.Implies()
	i, known := r.Rules.Lookup(eq.Name)
	if !implied || !known || open&(1<<i) == 0 || r.Rules.Dimensions[i].normalizes {
		return false
	}
	claim := r.Rules.Dimensions[i].arg
	hasValue := func(value string) bool { return r.token.claims.Has(claim, value) }
	return hasValue("") && !slices.ContainsFunc(eq.Values, hasValue)
}

// meetsWithSomeValue tries the combinations of values for the open dimensions. It leaves the last one set.
func (r *Request) meetsWithSomeValue(l *guardedLimit, when *expr.Program, open uint64, trials *int) bool {
	if open == 0 {
		r.known &^= l.derived
		r.has &^= l.derived
		for rest := l.derived; rest != 0; rest &= rest - 1 {
			r.values[bits.TrailingZeros64(rest)] = ""
		}
		*trials++
		return *trials > maxTrials || r.meets(l, when)
	}
	i := bits.TrailingZeros64(open)
	open &= open - 1
	claim := r.Rules.Dimensions[i].arg
	if !r.token.claims.Has(claim, "") { // it has no strings to try, so a condition that reads it may hold
		if l.inWhen&(1<<i) != 0 {
			when = nil
		}
		if l.inModes&(1<<i) != 0 {
			l = new(*l)
			l.IsInShadow = nil
		}
		r.SetDimension(i, claim)
		return r.meetsWithSomeValue(l, when, open, trials)
	}
	for item := range r.token.claims.Items(claim) {
		r.SetDimension(i, r.Rules.Dimensions[i].Normalize(item))
		if r.meetsWithSomeValue(l, when, open, trials) {
			return true
		}
	}
	return false
}

// meets reports whether r has all the dimensions, the limit is enforced, and its condition holds. As at a policy, an error counts as true.
func (r *Request) meets(l *guardedLimit, when *expr.Program) bool {
	_, hasAddress := r.FallbackAddress()
	for _, i := range l.Dims {
		isReplaced := hasAddress && l.Omittable&(1<<i) != 0
		if _, ok := r.Dimension(i); !ok && !isReplaced {
			return false
		}
	}
	if l.IsInShadow != nil && l.IsInShadow(r) {
		return false
	}
	if when == nil {
		return true
	}
	holds, err := when.Bool(r)
	return holds || err != nil
}

// savedDimensions is what a request remembers of its dimensions.
type savedDimensions struct {
	known, has uint64
	values     [maxDimensions]string
}

func (r *Request) saveDimensions() savedDimensions { return savedDimensions{r.known, r.has, r.values} }

func (r *Request) restoreDimensions(saved *savedDimensions) {
	r.known, r.has = saved.known, saved.has
	r.values = saved.values
}

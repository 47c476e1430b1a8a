package request

import (
	"math/bits"
	"slices"

	"weir/internal/net/http1"
)

// This file gives an API key one count. If a dimension reads a header, parameter or cookie from which the route accepts keys, it
// has the key that authenticated the request, wherever and however the client sent it.

// KeyPlaces says where a route looks for an API key.
type KeyPlaces struct {
	Headers []string // in lower case
	Params  []string
	Cookie  string
}

// sourceIn returns the first source of d that is one of the places, or nil.
func (d *Dimension) sourceIn(places *KeyPlaces) *Dimension {
	if d.sources != nil {
		for i := range *d.sources {
			if source := (*d.sources)[i].sourceIn(places); source != nil {
				return source
			}
		}
		return nil
	}
	isCookie := d.from == fromCookie && d.arg == places.Cookie
	if isCookie || d.hasSource(fromHeader, places.Headers...) || d.hasSource(fromQuery, places.Params...) {
		return d
	}
	return nil
}

// NoteKeyPlaces finds the dimensions that read a route's places, and the expressions that use those.
func (s *Rules) NoteKeyPlaces(places *KeyPlaces) {
	dependsOnKey := func(i int) bool { return s.ofKey&(1<<i) != 0 }
	for i := range s.Dimensions {
		d := &s.Dimensions[i]
		if !d.yields && d.sourceIn(places) != nil {
			d.mayHoldKey = true
			s.readsAuthorization = s.readsAuthorization || d.hasSource(fromHeader, "authorization")
		}
		if d.mayHoldKey || (d.prog != nil && slices.ContainsFunc(d.prog.Uses(), dependsOnKey)) {
			s.ofKey |= 1 << i
		}
	}
}

// noteKey runs when the caller changes. It discards the cached values of the dimensions that depend on a key.
func (r *Request) noteKey() {
	wasKeyed := r.isKeyed
	r.isKeyed = r.Rules.ofKey != 0 && r.Caller.Proof == ByKey && r.Credentials.KeyPlaces != nil
	if wasKeyed || r.isKeyed {
		r.forget(r.Rules.ofKey &^ r.assumed)
	}
	if r.isKeyed && r.Rules.readsAuthorization {
		r.bearerKey = append(append(r.bearerKey[:0], "Bearer "...), r.Credentials.Key...)
	}
}

// forget discards the cached values of some dimensions. dims has a bit for each.
func (r *Request) forget(dims uint64) {
	for stale := r.has & dims; stale != 0; stale &= stale - 1 {
		r.values[bits.TrailingZeros64(stale)] = ""
	}
	r.known &^= dims
	r.has &^= dims
}

// keyAs returns the request's key as a client usually sends it to d, or "" if d reads none of the route's places.
func (r *Request) keyAs(d *Dimension) string {
	places := r.Credentials.KeyPlaces
	if !d.mayHoldKey || places == nil { // A restored request has no credentials.
		return ""
	}
	switch source := d.sourceIn(places); {
	case source == nil:
		return ""
	case source.hasSource(fromHeader, "authorization"):
		return http1.View(r.bearerKey)
	}
	return r.Credentials.Key
}

// IsKeyed reports whether an API key has authenticated the request, and some dimension may hold it.
func (r *Request) IsKeyed() bool { return r.isKeyed }

// SentDimension is Dimension for templates, routing and the cache. It has an API key only if the client put it there, so a
// template can't pass on a key that was sent elsewhere. It does not allocate.
func (r *Request) SentDimension(i int) (string, bool) {
	if !r.isKeyed || r.Rules.ofKey&(1<<i) == 0 {
		return r.Dimension(i)
	}
	before := r.saveDimensions()
	r.isKeyed = false
	r.forget(r.Rules.ofKey &^ r.assumed)
	value, ok := r.Dimension(i)
	r.isKeyed = true
	r.restoreDimensions(&before)
	return value, ok
}

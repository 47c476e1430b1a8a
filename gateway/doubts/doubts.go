// Package doubts decides what becomes of a request that servers could read differently than the gateway. Such a request is refused
// or corrected only if something that applies to it reads the ambiguous part.
package doubts

import (
	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/match/expr"
)

// RefuseRouting refuses a request if the choice of its route depends on an ambiguous part.
func RefuseRouting(all []request.Doubt) verdict.Verdict {
	for _, doubt := range all {
		if doubt.Everywhere && doubt.Why != "" {
			return verdict.Bad(doubt.Why)
		}
	}
	return verdict.Verdict{}
}

// Readers is everything that may read a request's head once its route is known.
type Readers struct {
	Policies   *policy.Route
	Check      *policy.CheckQuestion // It is nil unless the request is a check's.
	Dimensions uint64                // It has a bit for each dimension that is read whichever policies apply.
	Priority   *request.Dimension    // It is nil if the route has a fixed priority.
}

// Resolve refuses a request if an ambiguous parameter or cookie is read, and spares the header fields that are not read.
// The request's caller must be known.
func (by *Readers) Resolve(r *request.Request, all []request.Doubt) verdict.Verdict {
	unknown := r.Rules.BodyParts()
	for _, doubt := range all {
		unknown.Add(doubt.Parts)
	}
	for _, doubt := range all {
		isRead := doubt.Everywhere || by.reads(r, &doubt.Parts, &unknown)
		switch {
		case isRead && doubt.Why != "":
			return verdict.Bad(doubt.Why)
		case !isRead && doubt.Why == "":
			doubt.Spare(r)
		}
	}
	return verdict.Verdict{}
}

// TryShadowed notes the policies in shadow mode that would refuse an admitted request for an ambiguous parameter or cookie.
func TryShadowed(o *policy.Objections, policies *policy.Route, r *request.Request, all []request.Doubt) {
	unknown := r.Rules.BodyParts()
	for _, doubt := range all {
		unknown.Add(doubt.Parts)
	}
	for _, doubt := range all {
		if doubt.Why != "" {
			o.TryAmbiguous(policies, r, &doubt.Parts, &unknown)
		}
	}
}

func (by *Readers) reads(r *request.Request, parts, unknown *expr.Parts) bool {
	if parts.Dimensions&by.Dimensions != 0 || by.Priority != nil && by.Priority.DependsOn(parts) {
		return true
	}
	return by.Policies.MayRead(r, parts, unknown, by.Check)
}

package admin

import (
	"cmp"
	"math"
	"net/http"
	"strings"
)

// Overview is how the fleet is doing now.
type Overview interface {
	Status() any
	// Traffic returns the last 15 minutes.
	Traffic() any
	// Keys returns the most refused keys, or the fullest, and the gateways that are left out. An unknown policy gives ErrInvalid.
	Keys(policy string, fullest bool, limit int) (keys any, unreachable []string, err error)
}

func (s *Server) keys(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "policy", "sort", "limit")
	limit, badLimit := wholeNumber("limit", cmp.Or(q.Get("limit"), "100"))
	order := cmp.Or(q.Get("sort"), "refused")
	switch err = cmp.Or(err, badLimit); {
	case err != nil:
		return err
	case limit == 0:
		return badRequest("limit must be at least 1.")
	case order != "refused" && order != "used":
		return badRequest("sort must be refused or used, not " + quote(order) + ".")
	}
	keys, unreachable, err := s.controller.Keys(q.Get("policy"), order == "used", int(min(limit, math.MaxInt32)))
	if len(unreachable) > 0 {
		w.Header().Set("Weir-Unreachable", strings.Join(unreachable, ", "))
	}
	return result(w, keys, err)
}

package admin

import (
	"cmp"
	"context"
	"math"
	"net/http"
)

// Forecasts is what the fleet expects.
type Forecasts interface {
	// Forecast returns at most limit quotas, and routes. Empty names match everything. An unknown policy or route gives ErrInvalid.
	Forecast(ctx context.Context, policy, key, route string, limit int) (any, error)
}

func (s *Server) forecast(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "policy", "key", "route", "limit")
	limit, badLimit := wholeNumber("limit", cmp.Or(q.Get("limit"), "100"))
	if err = cmp.Or(err, badLimit); err != nil {
		return err
	}
	if limit == 0 {
		return badRequest("limit must be at least 1.")
	}
	report, err := s.controller.Forecast(r.Context(), q.Get("policy"), q.Get("key"), q.Get("route"), int(min(limit, math.MaxInt32)))
	if err != nil {
		return err
	}
	return sendJSON(w, report)
}

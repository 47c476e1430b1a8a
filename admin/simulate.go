package admin

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Simulator tries limits on recent traffic.
type Simulator interface {
	// Simulate replays a policy's traffic. A limit or burst of 0 was not given. Without a recording it gives ErrConflict.
	Simulate(ctx context.Context, policy string, limit, burst int64, last time.Duration) (any, error)
}

func (s *Server) simulate(w http.ResponseWriter, r *http.Request) error {
	body, err := read(w, r, maxJSON, "application/json")
	if err != nil {
		return err
	}
	var q struct {
		Limit   *int64 `json:"limit"`
		Burst   *int64 `json:"burst"`
		Minutes *int64 `json:"minutes"`
	}
	if err := decode(body, &q); err != nil {
		return badRequest(malformed, place(body, err))
	}
	number := func(name string, n *int64, absent, most int64) int64 {
		if n == nil {
			return absent
		}
		if *n < 1 || *n > most {
			err = badRequest(fmt.Sprintf("%s must be between 1 and %d, not %d.", name, most, *n))
		}
		return *n
	}
	limit, burst, minutes := number("limit", q.Limit, 0, 1e15), number("burst", q.Burst, 0, 1e15), number("minutes", q.Minutes, 60, 60)
	if err != nil {
		return err
	}
	v, err := s.controller.Simulate(r.Context(), r.PathValue("name"), limit, burst, time.Duration(minutes)*time.Minute)
	return result(w, v, err)
}

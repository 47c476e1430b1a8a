package admin

import (
	"cmp"
	"net/http"
	"strings"

	"weir/internal/event"
)

const maxEvents = 1000

// Stream is what has happened at this gateway.
type Stream interface {
	// Events returns the latest events of those types, newest first.
	Events(types event.Filter, limit int) []event.Event
}

func (s *Server) events(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "type", "limit")
	limit, badLimit := wholeNumber("limit", cmp.Or(q.Get("limit"), "1000"))
	if err = cmp.Or(err, badLimit); err != nil {
		return err
	}
	types := event.Filter(strings.FieldsFunc(strings.Join(q["type"], ","), func(r rune) bool { return r == ',' || r == ' ' }))
	if err := types.Check(); err != nil {
		return badRequest(err.Error())
	}
	return sendJSON(w, s.controller.Events(types, int(min(limit, maxEvents))))
}

package admin

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"weir/alerts"
)

// Alerting is the fleet's alerts and silences.
type Alerting interface {
	Alerts() alerts.View
	// TestAlert sends a test message to one receiver, or to all if receiver is empty.
	TestAlert(ctx context.Context, receiver string) ([]alerts.TestResult, error)
	Silence(*Write, alerts.Silence) error
	Unsilence(w *Write, id string) error
}

func (s *Server) testAlert(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "receiver")
	if err = cmp.Or(err, readNothing(w, r)); err != nil {
		return err
	}
	results, err := s.controller.TestAlert(r.Context(), q.Get("receiver"))
	return result(w, results, err)
}

func (s *Server) silence(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxJSON, "application/json")
	if err != nil {
		return err
	}
	var request alerts.SilenceRequest
	if err := decode(body, &request); err != nil {
		return badRequest(malformed, place(body, err))
	}
	silence, err := request.Silence(time.Now())
	if err = cmp.Or(err, x.setNote(cmp.Or(request.Note, x.Note))); err != nil {
		return badRequest(err.Error())
	}
	silence.Who, silence.Note = x.Who, x.Note
	if err := s.controller.Silence(x, silence); err != nil {
		return err
	}
	return send(w, http.StatusCreated, "application/json", silence)
}

func (s *Server) unsilence(w http.ResponseWriter, r *http.Request) error {
	x, err := emptyWrite(w, r)
	if err == nil {
		err = s.controller.Unsilence(x, r.PathValue("id"))
	}
	return result(w, map[string]string{"deleted": r.PathValue("id")}, err)
}

package admin

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"weir/analytics"
)

// Anomalies is what is unusual in the fleet, and what operators say about it.
type Anomalies interface {
	Anomalies() analytics.Report
	MarkAnomaly(w *Write, id string) error
	UnmarkAnomaly(w *Write, id string) error
	AnnounceEvent(w *Write, event analytics.Event) error
	CancelEvent(w *Write, name string) error
	// StepReplay fails unless the gateway runs on the replay clock.
	StepReplay(context.Context) error
}

func (s *Server) anomalies(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "status", "limit")
	limit, badLimit := wholeNumber("limit", cmp.Or(q.Get("limit"), "1000"))
	if err = cmp.Or(err, badLimit); err != nil {
		return err
	}
	wanted := strings.Split(strings.ToLower(cmp.Or(strings.Join(q["status"], ","), "open,ended")), ",")
	for _, status := range wanted {
		if !slices.Contains([]string{analytics.Open, analytics.Ended, analytics.Planned, analytics.Wrong, "all"}, status) {
			return badRequest("status must be open, ended, planned, wrong or all, not " + quote(status) + ".")
		}
	}
	report := s.controller.Anomalies()
	list := slices.DeleteFunc(report.Anomalies, func(a analytics.Anomaly) bool {
		return !slices.Contains(wanted, a.Status) && !slices.Contains(wanted, "all")
	})
	report.Anomalies = list[:min(uint64(len(list)), limit)]
	return sendJSON(w, report)
}

func (s *Server) plannedEvents() any { return s.controller.Anomalies().Events }

// annotate handles a call that has no body, and names an anomaly or a planned event in its path.
func (s *Server) annotate(action string, do func(Anomalies, *Write, string) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		name := cmp.Or(r.PathValue("id"), r.PathValue("name"))
		x, err := emptyWrite(w, r)
		if err == nil {
			err = do(s.controller, x, name)
		}
		s.audit(r, err, action, "name", name)
		return noContentUnless(w, err)
	}
}

func (s *Server) announceEvent(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxNote, "application/json")
	if err != nil {
		return err
	}
	event := analytics.Event{Name: r.PathValue("name")}
	if err := decode(body, &event); err != nil {
		return badRequest(malformed+" Times are written like 2026-12-24T00:00:00Z.", place(body, err))
	}
	if event.Name != r.PathValue("name") {
		return badRequest("The name in the body differs from the one in the path; leave it out.")
	}
	err = s.controller.AnnounceEvent(x, event)
	s.audit(r, err, "announce event", "name", event.Name)
	return noContentUnless(w, err)
}

func (s *Server) stepReplay(w http.ResponseWriter, r *http.Request) error {
	return noContentUnless(w, s.controller.StepReplay(r.Context()))
}

func noContentUnless(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

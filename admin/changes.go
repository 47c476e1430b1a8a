package admin

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/overlay"
)

const (
	defaultChanges = "100"
	maxChanges     = 100_000
)

func whoami(w http.ResponseWriter, r *http.Request) error {
	p := who(r)
	return sendJSON(w, map[string]string{"name": p.name, "role": map[role]string{viewer: "viewer", checker: "checker", administrator: "admin"}[p.role]})
}

// query refuses unknown parameters, so that a misspelled dry_run commits nothing.
func query(r *http.Request, known ...string) (url.Values, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badRequest("The query can't be read: " + err.Error() + ".")
	}
	for name := range q {
		if !slices.Contains(known, name) {
			return nil, badRequest(fmt.Sprintf("This call takes %s, not %s.", strings.Join(known, " and "), quote(name)))
		}
	}
	return q, nil
}

func wholeNumber(what, text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, badRequest(what + " must be a whole number, not " + quote(text) + ".")
	}
	return n, nil
}

func (s *Server) changes(w http.ResponseWriter, r *http.Request) error {
	q, err := query(r, "limit", "before")
	limit, badLimit := wholeNumber("limit", cmp.Or(q.Get("limit"), defaultChanges))
	before, badBefore := wholeNumber("before", cmp.Or(q.Get("before"), "0"))
	if err = cmp.Or(err, badLimit, badBefore); err != nil {
		return err
	}
	setRevision(w.Header(), s.controller.Revision())
	return sendJSON(w, s.controller.Changes(int(min(limit, maxChanges)), before))
}

func (s *Server) change(w http.ResponseWriter, r *http.Request) error {
	id, err := wholeNumber("A change's id", r.PathValue("id"))
	if err != nil {
		return err
	}
	c, err := s.controller.Change(id)
	return result(w, c, err)
}

func (s *Server) applyChanges(w http.ResponseWriter, r *http.Request) error {
	x, body, err := textWrite(w, r, maxYAML, "application/json")
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		return badRequest(`The body must be a JSON object, such as {"delete_policies": ["trial"]}.`)
	}
	var batch overlay.Batch
	if err := decode(body, &batch); err != nil {
		return badRequest(malformed, place(body, err))
	}
	if batch.Prune && batch.Policies == nil {
		return badRequest(`"prune" needs the "policies" to keep. To delete all stored policies, send "policies": [].`)
	}
	if err := x.setNote(cmp.Or(batch.Note, x.Note)); err != nil {
		return err
	}
	return s.commit(w, r, x, "apply", func() (*overlay.Result, error) { return s.controller.Apply(x, &batch) })
}

// takeBack returns the call that restores or reverts.
func (s *Server) takeBack(action string, do func(History, *Write, uint64) (*overlay.Result, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		x, err := emptyWrite(w, r)
		id, badID := wholeNumber("A change's id", r.PathValue("id"))
		if err = cmp.Or(err, badID); err != nil {
			return err
		}
		return s.commit(w, r, x, fmt.Sprint(action, " ", id), func() (*overlay.Result, error) { return do(s.controller, x, id) })
	}
}

// commit adds dry_run and If-Match to x, and runs a change of several entries.
func (s *Server) commit(w http.ResponseWriter, r *http.Request, x *Write, action string, do func() (*overlay.Result, error)) error {
	q, err := query(r, "dry_run", "note")
	if err = cmp.Or(err, x.require(r, func() string { return fmt.Sprint(s.controller.Revision()) })); err != nil {
		return err
	}
	if q.Has("dry_run") {
		if x.DryRun, err = strconv.ParseBool(cmp.Or(q.Get("dry_run"), "true")); err != nil {
			return badRequest("dry_run must be true or false, not " + quote(q.Get("dry_run")) + ".")
		}
	}
	v, err := do()
	if !x.DryRun {
		s.audit(r, err, action, "revision", w.Header().Get("Weir-Revision"))
	}
	return result(w, v, err)
}

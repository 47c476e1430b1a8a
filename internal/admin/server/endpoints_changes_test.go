package server_test

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/overlay"
)

// history is a History that repeats its arguments in its answers.
type history struct{ storeErr error }

func (history) Revision() uint64                         { return 7 }
func (history) Sources() []config.Setting                { return nil }
func (history) Change(id uint64) (overlay.Change, error) { return overlay.Change{ID: id}, nil }

func (history) Changes(limit int, before uint64) []overlay.Change {
	return []overlay.Change{{Detail: fmt.Sprint(limit, " before ", before)}}
}

func (history) ChangesOf(bool, int, uint64) []overlay.Change { return nil }

func (h history) echo(w *api.Write, what ...any) (*overlay.Result, error) {
	return &overlay.Result{Log: fmt.Sprintf("%v note=%s if=%s dry=%t", what, w.Note, w.IfMatch, w.DryRun)}, h.storeErr
}

func (h history) Apply(w *api.Write, b *overlay.Batch) (*overlay.Result, error) {
	return h.echo(w, b.DeletePolicies)
}
func (h history) RestoreChange(w *api.Write, id uint64) (*overlay.Result, error) {
	return h.echo(w, "restore", id)
}
func (h history) RevertChange(w *api.Write, id uint64) (*overlay.Result, error) {
	return h.echo(w, "revert", id)
}

func TestChangesCalls(t *testing.T) {
	for _, c := range []struct {
		line, body, field string
		status            int
		want              string
	}{
		{"GET /whoami", "", "", 200, `"role": "admin"`},
		{"GET /api/v1/changes", "", "", 200, "100 before 0"},
		{"GET /api/v1/changes?limit=5&before=3", "", "", 200, "5 before 3"},
		{"GET /api/v1/changes?limit=-1", "", "", 400, "limit must be"},
		{"GET /api/v1/changes/4", "", "", 200, `"id": 4`},
		{"GET /api/v1/changes/last", "", "", 400, "whole number"},
		{"POST /api/v1/changes?dry_run", `{"note":"a\nb","delete_policies":["p"]}`, `If-Match: "6", "7"`, 200, "[[p]] note=a b if=7 dry=true"},
		{"POST /api/v1/changes", `{"polices":[]}`, "", 400, "polices"},
		{"POST /api/v1/changes", "null", "", 400, "JSON object"},
		{"POST /api/v1/changes", "[]", "", 400, "JSON object"},
		{"POST /api/v1/changes", `{"prune":true}`, "", 400, "to keep"},
		{"POST /api/v1/changes", `{"prune":true,"policies":null}`, "", 400, "to keep"},
		{"POST /api/v1/changes", ` {"prune":true,"policies":[]}`, "", 200, "dry=false"},
		{"POST /api/v1/changes?dry-run=true", "{}", "", 400, "Supported parameters: dry_run"},
		{"POST /api/v1/changes?dry_run=yes", "{}", "", 400, "true or false"},
		{"POST /api/v1/changes?note=%1b", "{}", "", 400, "control characters"},
		{"POST /api/v1/changes/0/restore?note=why", "", "", 200, "[restore 0] note=why if= dry=false"},
		{"POST /api/v1/changes/2/revert", "", "Weir-Note: oops", 200, "[revert 2] note=oops"},
		{"DELETE /api/v1/policies/plan?dry_run=true", "", "", 400, "does not support dry_run"},
	} {
		if w := ask(open().Handler(), c.line, c.body, asJSON, c.field); w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %d %s", c.line, w.Code, w.Body)
		}
	}
}

func TestStoreErrors(t *testing.T) {
	for err, status := range map[error]int{control.ErrAway: 503, control.ErrRewound: 503, control.ErrUncertain: 504, control.ErrTooLarge: 413} {
		g := open()
		g.gateway.storeErr = err
		w := ask(g.Handler(), "POST /api/v1/changes", "{}", asJSON)
		p := refused(t, "apply", w, status, err.Error())
		if retry := w.Header().Get("Retry-After") != ""; retry != (status == 503) || retry != strings.Contains(p.Detail, "nothing was changed") {
			t.Errorf("%v: %v %s", err, w.Header(), p.Detail)
		}
	}
}

func TestRefusedTextStaysOutOfTheLog(t *testing.T) {
	g := open()
	g.gateway.storeErr = config.Faults{{File: "body", Line: 1, Col: 9, Path: "when", Message: "nothing is called hunter2"}}
	refused(t, "apply", ask(g.Handler(), "POST /api/v1/changes", "{}", asJSON), 422, "hunter2")
	if log := g.log.String(); strings.Contains(log, "hunter2") || !strings.Contains(log, "body:1:9: when was refused") {
		t.Error(log)
	}
}

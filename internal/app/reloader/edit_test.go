package reloader

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/overlay"
)

// write runs a change as the handler of a route with a preview, so that it gets a real api.Write.
func write(query string, change func(*api.Write) error) *httptest.ResponseRecorder {
	handler := func(c *api.Call, _ api.None) (*api.Reloaded, error) { return nil, change(c.Write) }
	return call(api.Handle(api.Reload, handler).WithPreview(), query, "")
}

// put stores a policy, and checks the status.
func (f *fixture) put(query, name, policy string, want int) *httptest.ResponseRecorder {
	f.t.Helper()
	w := write(query, func(w *api.Write) error {
		_, err := f.Edit(w, "put policy", name, func(d *overlay.Draft) error { return d.Put(overlay.Policy, name, []byte(policy)) })
		return err
	})
	if w.Code != want {
		f.t.Fatalf("put %s %s: status %d, want %d: %s", name, policy, w.Code, want, w.Body)
	}
	return w
}

func (f *fixture) expectRevision(want uint64) {
	f.t.Helper()
	stored := f.options.Store.State().Revision
	if applied, _ := f.Applied(); stored != want || applied != want {
		f.t.Errorf("revision %d is stored and %d is applied, want %d", stored, applied, want)
	}
}

func TestEditIsActiveWhenItReturns(t *testing.T) {
	f := newFixture(t)
	for range 2 { // the repetition commits nothing
		if got := f.put("", "p", "{limit: 5}", 200).Header().Get("Weir-Revision"); got != "1" {
			t.Errorf("the response names the revision %q", got)
		}
		f.expect("a p=5")
		f.expectRevision(1)
	}
	if f.steps != nil || !slices.Equal(f.reported, []string{"store"}) {
		t.Errorf("the other component saw %q, and %q was reported", f.steps, f.reported)
	}
	must(t, f.reload(routes("b")))
	f.expect("b p=5")
}

func TestInvalidEditIsNotStored(t *testing.T) {
	f := newFixture(t)
	f.put("", "p", "{limit: 5, algorithm: absent}", 422)
	f.put("", "p", "{limit: 5, routes: [absent]}", 422)
	f.expect("a")
	f.expectRevision(0)
}

func TestDryRunAndUnchangedSince(t *testing.T) {
	f := newFixture(t)
	f.put("", "p", "{limit: 5}", 200)
	var preview api.Preview
	must(t, json.Unmarshal(f.put("dry_run=true", "p", "{limit: 6}", 200).Body.Bytes(), &preview))
	if preview.Revision != 1 || len(preview.Diff) != 2 { // The burst follows the limit.
		t.Errorf("the preview is %+v", preview)
	}
	f.expect("a p=5")
	f.expectRevision(1)

	f.put("", "q", "{limit: 1}", 200) // another entry does not count
	f.put("unchanged_since=1", "p", "{limit: 6}", 200)
	f.put("unchanged_since=1", "p", "{limit: 7}", 412)
	f.expect("a p=6 q=1")
	f.expectRevision(3)
}

func TestAnnotate(t *testing.T) {
	f := newFixture(t)
	snapshot := f.options.Gateway.Snapshot()
	for _, c := range []struct {
		query, value string
		status       int
		revision     uint64
	}{
		{"dry_run=true", "a", 200, 0},
		{"", "a", 200, 1},
		{"unchanged_since=1", "b", 200, 2},
		{"unchanged_since=1", "c", 412, 2},
	} {
		edit := func(*control.State) (map[string]string, error) {
			return map[string]string{"silence/x": `{"note":"` + c.value + `"}`}, nil
		}
		if w := write(c.query, func(w *api.Write) error { return f.Annotate(w, "silence", "x", edit) }); w.Code != c.status {
			t.Errorf("%+v: status %d: %s", c, w.Code, w.Body)
		}
		f.expectRevision(c.revision)
	}
	if f.options.Gateway.Snapshot() != snapshot {
		t.Error("an entry outside the configuration installed a new snapshot")
	}
}

// sharedLog is a log in memory that several stores use, and that can be taken down.
type sharedLog struct {
	control.Log
	down atomic.Bool
}

func newSharedLog() *sharedLog { return &sharedLog{Log: control.OpenFile("")} }

func (l *sharedLog) Read(ctx context.Context, from uint64) (control.Page, error) {
	if l.down.Load() {
		return control.Page{}, control.ErrAway
	}
	return l.Log.Read(ctx, from)
}

func TestStoreThatIsDownRefusesEditsButNotReloads(t *testing.T) {
	log := newSharedLog()
	f := start(t, openStore(t, log), "", routes("a"))
	f.put("", "p", "{limit: 5}", 200)
	log.down.Store(true)
	f.put("", "p", "{limit: 6}", 503)
	must(t, f.reload(routes("b")))
	f.expect("b p=5")
	log.down.Store(false)
	f.put("", "p", "{limit: 7}", 200)
	f.expect("b p=7")
}

func TestNoEditDuringTheShutdown(t *testing.T) {
	f := newFixture(t)
	f.stop()
	f.put("", "p", "{limit: 5}", 503)
	f.expectRevision(0)
}

package analytics

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"
	"unsafe"

	"weir/internal/control"
	"weir/internal/usage"
)

var monday = time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)

// rig is an engine with its own control store.
type rig struct {
	*Engine
	t     *testing.T
	store *control.Store
	set   *Settings
}

func newRig(t *testing.T, o Options) *rig {
	o.Log = slog.New(slog.DiscardHandler)
	r := &rig{t: t, store: control.Open(control.Options{Log: o.Log}),
		set: &Settings{Enabled: true, Tenants: 3, Subjects: 5, MinCount: 20, MinFactor: 2, Zone: time.UTC, By: []string{"t"}, Routes: map[string]string{"orders": ""}}}
	t.Cleanup(func() { r.store.Close() })
	o.Settings, o.Control, o.Flush = func() *Settings { return r.set }, r.store.State, func() {}
	r.Engine = New(o)
	return r
}

func replayIn(t *testing.T, dir string) *rig {
	r := newRig(t, Options{Dir: dir, Interval: time.Hour, Replay: monday, Peers: new(network).join("")})
	r.load()
	return r
}

func row(name string, requests, refused int64) usage.Row {
	return usage.Row{Key: usage.Key{Payer: usage.Payer("t=" + name), Route: "orders"}, Counts: usage.Counts{Requests: requests, Refused: refused}}
}

var ordinary = row("acme", 1000, 30)

func (r *rig) hours(n int, rows ...usage.Row) *rig {
	for range n {
		r.Count(usage.Record{Rows: rows})
		r.must(r.Step(r.t.Context()))
	}
	return r
}

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) edit(edit control.Edit) {
	_, err := r.store.Change(r.t.Context(), control.Commit{}, edit)
	r.must(err)
}

func (r *rig) has(statuses ...string) {
	r.t.Helper()
	if all := r.Report().Anomalies; !slices.EqualFunc(all, statuses, func(a Anomaly, status string) bool { return a.Status == status }) {
		r.t.Fatalf("got %+v, want %v", all, statuses)
	}
}

func TestOneIncidentIsOneAnomaly(t *testing.T) {
	r := replayIn(t, "").hours(86, ordinary).hours(2, row("acme", 1000, 120))
	r.has(Open)
	r.hours(1, ordinary).hours(1, row("acme", 1000, 100)).hours(3, ordinary).has(Ended)
	if a := r.Report().Anomalies[0]; a.Summary != "tenant acme, route orders: 4 × the usual refusals from 14:00 to 18:00 UTC" || len(a.Findings) != 2 {
		t.Errorf("%+v", a)
	}
}

func TestAnotherTenantIsAnotherAnomaly(t *testing.T) {
	storm, other := row("acme", 1000, 500), row("globex", 100, 0)
	replayIn(t, "").hours(86, ordinary, other).hours(4, storm, other).hours(1, storm, row("globex", 100, 90)).has(Open, Open)
}

func TestQuiet(t *testing.T) {
	replayIn(t, "").hours(46, ordinary).hours(1, row("acme", 0, 1e6)).has()          // the first two days
	replayIn(t, "").hours(400, row("acme", 1, 0)).hours(1, row("acme", 5, 12)).has() // tiny counts
	for first := range 7 {                                                           // weekends, whatever the first day
		r := replayIn(t, "")
		for day := range 23 {
			r.hours(24, row("acme", []int64{900, 900, 900, 900, 900, 150, 150}[(first+day)%7], 0)).has()
		}
	}
	r := replayIn(t, "").hours(400, ordinary)
	r.set.Routes, r.set.By = nil, nil // what a reload removes has not vanished
	r.hours(2).has()
}

func TestLastingChangeAlarmsOnce(t *testing.T) {
	for _, requests := range []int64{0, 9000} {
		for _, after := range []int{200, 370, 600} {
			replayIn(t, "").hours(after, ordinary).hours(700, row("acme", requests, 0)).has(Ended)
		}
	}
}

func TestWrongAlarmsBecomeRarer(t *testing.T) {
	r := replayIn(t, "")
	burst := func(refused int64) *rig { return r.hours(100, ordinary).hours(1, row("acme", 800, refused)) }
	id := burst(200).Current()[0].ID
	r.edit(r.MarkWrong(id))
	burst(220).has(Wrong)
	burst(900).has(Open, Wrong)
	r.edit(Unmark(id))
	r.has(Open, Ended)

	r = replayIn(t, "") // without a mark, the second burst alarms too
	burst(200)
	burst(220).has(Open, Ended)
}

func TestPlannedEvent(t *testing.T) {
	r, storm := replayIn(t, "").hours(100, ordinary), row("acme", 1000, 500)
	until := r.Now().Add(2 * time.Hour)
	r.edit(r.Announce(Event{Name: "other", Until: until, Tenant: "globex"}))
	r.edit(r.Announce(Event{Name: "holiday", Until: until, Metrics: []string{Requests}}))
	r.hours(1, storm).has(Open)
	r.edit(r.Announce(Event{Name: "test", From: monday, Until: until, Tenant: "acme"}))
	r.hours(1, storm).has(Planned)
	r.hours(4, storm).has(Open)
}

func TestBounds(t *testing.T) {
	r := replayIn(t, "").hours(5, ordinary)
	var flood []usage.Row
	for i := range maxRows + 100 {
		flood = append(flood, row(fmt.Sprint(i), 1, 0))
	}
	start := r.Now()
	s := r.hours(1, append(flood, ordinary)...).state
	if rows := r.share(start).Rows; len(rows) != maxRows+2 || !slices.Contains(rows, ordinary) {
		t.Errorf("%d rows; a watched tenant must be among them", len(rows))
	}
	if len(s.Watched) != 4 || len(s.Weights) != 3*candidates+1 || s.Watched[Subject{tenant, "acme"}] == nil {
		t.Errorf("%d watched, %d weighed", len(s.Watched), len(s.Weights))
	}
	if size := unsafe.Sizeof(watched{}) + unsafe.Sizeof(demand{}); size > 50<<10 {
		t.Errorf("a subject takes %d bytes, more than the docs say", size)
	}
}

func TestPartIsSavedBeforeTheFirstInterval(t *testing.T) {
	r := newRig(t, Options{Dir: t.TempDir(), Interval: time.Hour, Peers: new(network).join("")})
	var part time.Time
	r.Keep("part", &part, false)
	saves := func(value time.Time) bool {
		part = value
		r.Save()
		return os.Remove(r.path()) == nil
	}
	if saves(monday) {
		t.Error("saved before the file was read")
	}
	if r.load(); saves(time.Time{}) || !saves(monday) {
		t.Error("want a file only once the part has changed")
	}
}

func TestStoredState(t *testing.T) {
	dir := t.TempDir()
	r := replayIn(t, dir).hours(86, ordinary).hours(1, row("acme", 1000, 120))
	r.Save()
	saved, err := os.ReadFile(r.path())
	r.must(err)
	sample, err := os.ReadFile("testdata/version1.state")
	r.must(err)
	for _, data := range [][]byte{saved, sample} {
		r.must(os.WriteFile(r.path(), data, 0o600))
		again := replayIn(t, dir)
		if f, _ := again.Forecaster("orders"); f.Hours() != 87 {
			t.Errorf("the forecaster knows %d hours", f.Hours())
		}
		again.hours(5, ordinary).hours(1, row("acme", 1000, 900)).has(Open, Ended)
	}
	r.must(os.WriteFile(r.path(), saved[:len(saved)-1], 0o600))
	replayIn(t, dir).has()
	_, err = os.Stat(r.path() + ".old")
	r.must(err)
}

package events

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
	"weir/internal/usage"
	"weir/internal/usage/journal"
)

type inbox struct {
	sync.Mutex
	err      error
	subjects string
}

func (in *inbox) Close() {}

func (in *inbox) Deliver(_ context.Context, batch []event.Event) []sink.Outcome {
	in.Lock()
	defer in.Unlock()
	if in.err != nil {
		return slices.Repeat([]sink.Outcome{{Kind: sink.Unreachable, Err: in.err}}, len(batch))
	}
	for _, e := range batch {
		in.subjects += e.Subject
	}
	return slices.Repeat([]sink.Outcome{{Kind: sink.Taken}}, len(batch))
}

func (in *inbox) as(name string, types ...string) Target {
	return Target{Name: name, Sender: in, Types: types, Batch: 2, Settings: fmt.Sprintf("%p", in)}
}

func (in *inbox) expect(t *testing.T, want string) {
	t.Helper()
	time.Sleep(maxPause)
	in.Lock()
	defer in.Unlock()
	if in.subjects != want {
		t.Errorf("the sink got %q, want %q", in.subjects, want)
	}
}

func down() *inbox { return &inbox{err: errors.New("down")} }

// session runs a stream in fake time, and returns its log.
func session(t *testing.T, dir string, body func(*testing.T, *Stream), targets ...Target) string {
	return sessionOf(t, dir, 1<<20, body, targets...)
}

func sessionOf(t *testing.T, dir string, journalBytes int64, body func(*testing.T, *Stream), targets ...Target) string {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		s := New("gw 1", journal.Options{Dir: dir, MaxBytes: journalBytes, Log: slog.New(slog.NewTextHandler(&log, nil))})
		s.Use(targets)
		body(t, s)
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
	return log.String()
}

func refusals(policy string, tenants ...string) usage.Record {
	r := usage.Record{Gateway: "gw 1", Journal: "j", Number: 7, Minute: time.Unix(60, 0)}
	for _, tenant := range tenants {
		for _, policy := range []string{"", policy} {
			r.Rows = append(r.Rows, usage.Row{Key: usage.Key{Payer: usage.Payer("tenant=" + tenant), Route: "r", Policy: policy}, Counts: usage.Counts{Refused: 1}})
		}
	}
	return r
}

func TestBacklogSurvivesRestartAndReload(t *testing.T) {
	dir, working, repaired := t.TempDir(), new(inbox), new(inbox)
	log := session(t, dir, func(t *testing.T, s *Stream) {
		s.Emit(event.Event{Type: event.EndpointOut, Subject: "a"}, nil)
		_ = s.Minute(t.Context(), refusals("p", "b", "c"))
		working.expect(t, "a")
		if st := s.Stats(); st[0].Pending != 3 || st[0].Lag < maxPause || st[0].Error != "down" || st[1].Pending != 0 || st[1].LastSuccess.IsZero() {
			t.Errorf("%+v", st)
		}
	}, down().as("all"), working.as("some", "endpoint.*"))
	if strings.Count(log, "delayed") != 1 {
		t.Errorf("want one warning:\n%s", log)
	}
	session(t, dir, func(t *testing.T, s *Stream) {
		_ = s.Minute(t.Context(), refusals("p", "b", "c")) // again, as after a crash
		s.Emit(event.Event{Type: event.EndpointBack, Subject: "d"}, nil)
		working.expect(t, "ad")
		s.Use([]Target{repaired.as("all")})
		repaired.expect(t, "abcd")
	}, down().as("all"), working.as("some", "endpoint.*"))
}

func TestStoredSample(t *testing.T) {
	dir, in := t.TempDir(), new(inbox)
	if err := os.CopyFS(dir, os.DirFS("testdata/journal-1")); err != nil {
		t.Fatal(err)
	}
	session(t, dir, func(t *testing.T, _ *Stream) { in.expect(t, "acme") }, in.as("kafka"))
}

func TestEpisodes(t *testing.T) {
	in := new(inbox)
	session(t, "", func(t *testing.T, s *Stream) {
		for _, r := range []usage.Record{refusals("p", "a", "b"), refusals(",p", "a"), refusals(",p", "a", "b"), refusals(",q", "a")} {
			s.Counted(r, time.Minute)
			time.Sleep(40 * time.Second)
		}
		in.expect(t, "abba")
	}, in.as("all"))
}

func TestFloodIsBounded(t *testing.T) {
	log := session(t, t.TempDir(), func(t *testing.T, s *Stream) {
		s.Emit(event.Event{Type: event.BreakerOpened}, nil)
		var tenants []string
		for i := range maxEpisodes + 50 {
			tenants = append(tenants, fmt.Sprint(i))
		}
		s.Counted(refusals("p", tenants...), time.Minute)
		time.Sleep(maxPause)
		if got := s.Recent(nil, 5000); len(got) != 1000 || got[0].Subject != usage.Overflow || got[1].Subject != tenants[maxEpisodes-1] {
			t.Errorf("%d events, the newest of %s and %s", len(got), got[0].Subject, got[1].Subject)
		}
		if len(s.Recent(event.Filter{"breaker.*"}, 5)) != 1 {
			t.Error("the flood has hidden another type")
		}
		if st := s.Stats()[0]; st.Dropped == 0 || int64(st.Dropped)+st.Pending != maxEpisodes+2 {
			t.Errorf("%+v", st)
		}
	}, down().as("all"))
	if n := strings.Count(log, "\n"); n > linesPerMinute+4 || !strings.Contains(log, "% full") {
		t.Errorf("%d lines in the log: %.5000s", n, log)
	}
}

func TestUsageEvents(t *testing.T) {
	s, r := New("renamed", journal.Options{}), refusals("p", "acme")
	const counts = `"requests":0,"refused":1,"errors":0,"units":0,"bytes_in":0,"bytes_out":0}`
	const want = `{"specversion":"1.0","id":"6f38ab66dbd7987c10207aec940224dc","source":"/weir/gw%201","type":"weir.usage.minute","subject":"acme",` +
		`"time":"1970-01-01T00:01:00Z","partitionkey":"acme","datacontenttype":"application/json","data":{"minute":"1970-01-01T00:01:00Z",` +
		`"payer":{"tenant":"acme"},"policies":[{"route":"r","policy":"p",` + counts + `],"routes":[{"route":"r",` + counts + `],"total":{` + counts + `}}`
	if got := string(s.usageEvents(r)[0].JSON()); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for i := range rowsPerEvent {
		r.Rows = append(r.Rows, refusals(fmt.Sprint(i), "acme").Rows[1])
	}
	if parts := s.usageEvents(r); len(parts) != 2 || parts[0].ID == parts[1].ID {
		t.Errorf("%d parts, want 2 with their own ids", len(parts))
	}
}

func TestOnlySinksGetAllUsageEventsOfACrowd(t *testing.T) {
	var tenants []string
	for i := range keptPerType + 5 {
		tenants = append(tenants, fmt.Sprintf("%04d", i))
	}
	for types, want := range map[string]int{"endpoint.*": keptPerType, "usage.*": len(tenants)} {
		session(t, t.TempDir(), func(t *testing.T, s *Stream) {
			got := s.usageEvents(refusals("p", tenants...))
			if len(got) != want || got[want-1].Subject != tenants[len(tenants)-1] {
				t.Errorf("with a sink for %s: %d events, want the last %d", types, len(got), want)
			}
		}, new(inbox).as("sink", types))
	}
}

package events

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/telemetry/event"
)

func TestSinkRemovedByARestartKeepsItsEvents(t *testing.T) {
	const warning = "sink gone was removed but has undelivered events (2 in total)"
	for _, others := range [][]Target{nil, {new(inbox).as("stays")}} {
		dir := t.TempDir()
		session(t, dir, func(_ *testing.T, s *Stream) {
			s.Emit(event.Event{Type: event.EndpointOut, Subject: "a"}, nil)
			s.Emit(event.Event{Type: event.BreakerOpened, Subject: "unwanted"}, nil)
			s.Emit(event.Event{Type: event.EndpointBack, Subject: "b"}, nil)
			time.Sleep(time.Second)
		}, append(others, down().as("gone", "endpoint.*"))...)
		log := session(t, dir, func(t *testing.T, s *Stream) {
			s.Emit(event.Event{Type: event.EndpointOut, Subject: "later"}, nil)
			time.Sleep(time.Second)
			expectHeld(t, s, warning)
		}, others...)
		if !strings.Contains(log, warning) {
			t.Errorf("log: %s", log)
		}
		back := new(inbox)
		session(t, dir, func(t *testing.T, s *Stream) {
			back.expect(t, "ab")
			expectHeld(t, s, "")
		}, append(others, back.as("gone", "endpoint.*"))...)
	}
}

func TestStoredListOfSinks(t *testing.T) {
	for text, want := range map[string]string{"": "sink kafka was removed", `{"version":`: "cannot read the previous list of sinks"} {
		dir := t.TempDir()
		err := os.CopyFS(dir, os.DirFS("testdata/sinks-1"))
		if text != "" && err == nil {
			err = os.WriteFile(filepath.Join(dir, sinkListFile), []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		log := session(t, dir, func(*testing.T, *Stream) { time.Sleep(time.Second) })
		if !strings.Contains(log, want) || strings.Contains(log, "webhook:certificates") {
			t.Errorf("log: %s", log)
		}
	}
}

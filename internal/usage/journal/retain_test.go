package journal

import (
	"log/slog"
	"testing"
	"time"
)

func retaining(t *testing.T, entries int) (*Journal, *Reader) {
	j := New(Options{MaxBytes: 16 << 10, Retain: time.Hour, Log: slog.New(slog.DiscardHandler)})
	r := j.Reader("store")
	for range entries {
		r.Ack(Entry{Series: j.Series(), Number: j.Append(time.Now(), make([]byte, 1<<10))})
	}
	if pending := r.Backlog().Pending; pending != 0 {
		t.Fatalf("%d entries wait", pending)
	}
	return j, r
}

func TestRetainedEntriesTakeAQuarter(t *testing.T) {
	j, r := retaining(t, 10)
	if got := r.Retained()[j.Series()]; got != [2]uint64{8, 10} {
		t.Errorf("it keeps %v", got)
	}
	r.RewindTo(j.Series(), 9)
	if entries, err := r.Read(); err != nil || entries[0].Number != 9 || len(r.Waiting()) != 1 {
		t.Errorf("got %v, %v", entries, err)
	}
}

func TestNewReaderGetsNoRetainedEntries(t *testing.T) {
	j, _ := retaining(t, 2)
	j.Append(time.Now(), nil)
	if entries, err := j.Reader("new").Read(); err != nil || len(entries) != 1 || entries[0].Number != 3 {
		t.Errorf("got %v, %v", entries, err)
	}
}

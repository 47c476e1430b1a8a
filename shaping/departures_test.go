package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestWhoIsGivingUp(t *testing.T) {
	// Each letter is a client's departure, and a space is three seconds without one.
	for leavers, want := range map[string]string{
		"aaa":            "",
		"aaaa":           "a",
		"baaa":           "a",
		"aaab":           "a",
		"abab":           "abz",
		"abcd":           "abz",
		"aaaabbbb":       "abz",
		"aaaa  bbbb":     "b",
		"abcd aaaa aaaa": "a",
	} {
		var d Departures
		var impatient Impatient
		now := mono.Time(time.Hour)
		for _, client := range leavers {
			if client == ' ' {
				now = now.Add(3 * time.Second)
				continue
			}
			now = now.Add(occasion)
			if verdict := d.Left(uint64(client), 0, now); verdict.HasAny(now) {
				impatient = impatient.With(verdict, now)
				d.Restart()
			}
		}
		got := ""
		for _, client := range "abz" {
			if impatient.Has(uint64(client), now) {
				got += string(client)
			}
		}
		if got != want {
			t.Errorf("after the departures %q, the impatient clients are %q, want %q", leavers, got, want)
		}
	}
}

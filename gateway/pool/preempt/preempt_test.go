package preempt

import (
	"net"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/shaping"
)

func TestListAgainstModel(t *testing.T) {
	type running struct {
		Request
		band      shaping.Band
		cancelled bool
	}
	bands := rapid.Uint8Range(0, shaping.Bands-1)
	rapid.Check(t, func(t *rapid.T) {
		var list List
		var all []*running // oldest first
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				r := &running{band: shaping.Band(bands.Draw(t, "band"))}
				list.Add(&r.Request, Attempt{Band: r.band, Begun: mono.Time(len(all))})
				all = append(all, r)
			},
			"end": func(t *rapid.T) {
				if len(all) == 0 {
					t.Skip()
				}
				i := rapid.IntRange(0, len(all)-1).Draw(t, "request")
				if got := all[i].End(); got != all[i].cancelled {
					t.Fatalf("End returned %v", got)
				}
				all = slices.Delete(all, i, i+1)
			},
			"cancel": func(t *rapid.T) {
				band := shaping.Band(bands.Draw(t, "band"))
				var victim *running
				for _, r := range all {
					if !r.cancelled && r.band > band && (victim == nil || r.band >= victim.band) {
						victim = r
					}
				}
				if list.HasBelow(band) != (victim != nil) {
					t.Fatalf("HasBelow is wrong; the victim is %+v", victim)
				}
				list.CancelBelow(band)
				if victim != nil {
					victim.cancelled = true
				}
			},
			"": func(t *rapid.T) {
				for i, r := range all {
					if r.ReadsFrom(nil) == r.cancelled {
						t.Fatalf("request %d: want cancelled = %v", i, r.cancelled)
					}
				}
			},
		})
	})
}

func TestCancellationAbortsOnlyTheCurrentConnection(t *testing.T) {
	var list List
	var reading, between Request
	pipe, _ := net.Pipe()
	current, released := &conn.Conn{Conn: pipe}, &conn.Conn{Conn: pipe}
	list.Add(&reading, Attempt{Band: shaping.Low})
	list.Add(&between, Attempt{Band: shaping.Low})
	reading.ReadsFrom(current)
	between.ReadsFrom(released)
	between.ReadsFrom(nil)
	list.CancelBelow(shaping.Normal)
	list.CancelBelow(shaping.Normal)
	if !current.Aborted() || released.Aborted() {
		t.Errorf("aborted: the current connection %v, the released one %v", current.Aborted(), released.Aborted())
	}
}

package fleet

import (
	"bytes"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestWhenPressureIsReported(t *testing.T) {
	calm := make([]byte, 11) // It has a version, a gateway and its load.
	loaded := append(calm[:9:9], bytes.Repeat([]byte{0xff}, len(calm)-9)...)
	var report []byte
	sent := false
	p := pressureSender{describe: func(b []byte) []byte { return append(b, report...) }, broadcast: func([]byte) { sent = true }}
	for _, step := range []struct {
		why               string
		ms                int
		report            []byte
		rests, limitsSent bool
		want              bool
	}{
		{"the limits are awake", 500, calm, false, true, true},
		{"it is not due", 600, calm, false, true, false},
		{"it says nothing new during a rest", 1000, calm, true, false, false},
		{"it goes with the limits' frame", 1400, calm, true, true, true},
		{"load has come since, and the beat is kept", 1500, loaded, true, false, true},
		{"the load goes on", 2000, loaded, true, false, true},
		{"the load has ended", 2500, calm, true, false, true},
		{"it is calm again", 3000, calm, true, false, false},
	} {
		report, sent = step.report, false
		p.step(mono.Time(time.Duration(step.ms)*time.Millisecond), step.rests, step.limitsSent)
		if sent != step.want {
			t.Errorf("at %d ms, when %s: sent is %v", step.ms, step.why, sent)
		}
	}
}

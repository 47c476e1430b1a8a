package h3

import (
	"testing"
	"time"

	"weir/internal/base/budget"
)

func TestWindowIsCountedOrPaced(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	for _, test := range []struct {
		name     string
		spare    int
		gap      time.Duration // between two reads of 4 KiB
		wantHeld int
		wantTime time.Duration // spent in pauses
	}{
		{name: "quick, with memory", spare: 1 << 30, wantHeld: maxStreamWindow - streamWindow},
		{name: "quick, without memory", wantTime: (4 << 20) / streamWindow * pacedRoundTrips * roundTrip},
		{name: "slow", spare: 1 << 30, gap: time.Second},
	} {
		held := 0
		w := window{hold: func(n int, _ budget.Need) bool {
			if held+n > test.spare {
				return false
			}
			held += n
			return true
		}}
		var now time.Time
		var paused time.Duration
		for range 1 << 10 {
			pause := w.took(4<<10, -1, now, roundTrip)
			paused += pause
			now = now.Add(pause + test.gap)
		}
		if held != test.wantHeld || paused != test.wantTime {
			t.Errorf("%s: counted %d bytes and paused %v, want %d and %v", test.name, held, paused, test.wantHeld, test.wantTime)
		}
		if w.release(); held != 0 {
			t.Errorf("%s: %d bytes are counted after the end", test.name, held)
		}
	}
}

// quic-go sends MAX_DATA only after a quarter of the connection's window has been read.
func TestFullStreamsLeaveEnoughCreditForAnUpdate(t *testing.T) {
	for _, streams := range []int{1, 100, 10_000} {
		var l Listener
		l.opts.Store(&Options{Streams: streams})
		conf := must(l.quicConfig(nil))
		free := conf.InitialConnectionReceiveWindow - uint64(streams-1)*conf.MaxStreamReceiveWindow
		if quarter := conf.MaxConnectionReceiveWindow / 4; free <= quarter {
			t.Errorf("with all but one of %d streams full, %d bytes of credit are free, want more than %d", streams, free, quarter)
		}
	}
}

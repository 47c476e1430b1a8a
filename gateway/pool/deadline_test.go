package pool

import (
	"math"
	"testing"
	"time"

	"weir/gateway/request/clienttimeout"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

func TestParseTimeouts(t *testing.T) {
	call := func(s string, want time.Duration, ok bool) {
		t.Helper()
		if got, is := grpc.ParseTimeout(s); got != want || is != ok {
			t.Errorf("grpc-timeout %q: %v %v, want %v %v", s, got, is, want, ok)
		}
	}
	call("1S", time.Second, true)
	call("250m", 250*time.Millisecond, true)
	call("99999999u", 99_999_999*time.Microsecond, true)
	call("7n", 7, true)
	call("2M", 2*time.Minute, true)
	call("99999999H", math.MaxInt64, true)
	for _, bad := range []string{"", "S", "1", "1s", "-1S", "+1S", "123456789S", "1.5S", "1 S", "0x1S"} {
		call(bad, 0, false)
	}
	plain := func(s string, want time.Duration, style clienttimeout.Notation, ok bool) {
		t.Helper()
		if got, st, is := clienttimeout.Parse(s); got != want || st != style || is != ok {
			t.Errorf("X-Request-Timeout %q: %v %v %v, want %v %v %v", s, got, st, is, want, style, ok)
		}
	}
	plain("5", 5*time.Second, clienttimeout.WholeSeconds, true)
	plain("2.5", 2500*time.Millisecond, clienttimeout.DecimalSeconds, true)
	plain("1.5s", 1500*time.Millisecond, clienttimeout.Seconds, true)
	plain("250ms", 250*time.Millisecond, clienttimeout.Millis, true)
	for _, bad := range []string{"", "0", "0s", "s", "ms", ".", "1.2.3", "-1", "1e9", "86401", "NaN", "Inf", "5m", "1h", "99999999999999999"} {
		plain(bad, 0, 0, false)
	}
}

// TestDeadline checks that the sooner deadline counts, and that the rest is passed on in the client's notation.
func TestDeadline(t *testing.T) {
	g := newRig(t, poolYAML("", "127.0.0.1:1"))
	f := func(timeout time.Duration, field, value string, waited time.Duration, due time.Duration, byClient bool, sent string) {
		t.Helper()
		v := g.visit(field + ": " + value)
		v.Request.Start, v.Begun = 1000, mono.Time(1000).Add(waited)
		if late := v.SetDeadline(timeout).Refuses(); late != (byClient && waited >= due) {
			t.Errorf("%s: %s: refused %v", field, value, late)
		}
		want := mono.Time(0)
		if due != 0 {
			want = mono.Time(1000).Add(due)
		}
		if v.Due != want || v.ByClient != byClient {
			t.Errorf("%s: %s: due %v %v, want %v %v", field, value, v.Due, v.ByClient, want, byClient)
		}
		var h http1.Head
		v.AddTimeout(&h, v.Begun)
		if got := string(h.Buf); got != sent {
			t.Errorf("%s: %s: sent on as %q, want %q", field, value, got, sent)
		}
	}
	f(30*time.Second, "X-Other", "1", 0, 30*time.Second, false, "")
	f(0, "X-Other", "1", 0, 0, false, "")
	f(30*time.Second, "X-Request-Timeout", "2", 500*time.Millisecond, 2*time.Second, true, "X-Request-Timeout: 2\r\n")
	f(30*time.Second, "X-Request-Timeout", "2.0", 500*time.Millisecond, 2*time.Second, true, "X-Request-Timeout: 1.500\r\n")
	f(0, "X-Request-Timeout", "2s", 250*time.Millisecond, 2*time.Second, true, "X-Request-Timeout: 1.750s\r\n")
	f(30*time.Second, "X-Request-Timeout", "200ms", 50*time.Millisecond, 200*time.Millisecond, true, "X-Request-Timeout: 150ms\r\n")
	f(time.Second, "X-Request-Timeout", "20s", 250*time.Millisecond, 1250*time.Millisecond, false, "X-Request-Timeout: 1.000s\r\n")
	f(30*time.Second, "Grpc-Timeout", "200m", 50*time.Millisecond, 200*time.Millisecond, true, "grpc-timeout: 150000u\r\n")
	f(30*time.Second, "Grpc-Timeout", "1S", 2*time.Second, time.Second, true, "grpc-timeout: 1000u\r\n")
	f(30*time.Second, "Grpc-Timeout", "soon", 0, 30*time.Second, false, "")
}

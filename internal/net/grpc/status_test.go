package grpc

import (
	"math"
	"testing"
	"time"
)

func TestGRPCMessage(t *testing.T) {
	f := func(s, want string) {
		t.Helper()
		if got := string(AppendMessage(nil, s)); got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	}
	f("", "")
	f("Quota exceeded: 5 per 1s", "Quota exceeded: 5 per 1s")
	f("100%", "100%25")
	f("a\r\nb", "a%0D%0Ab")
	f("é", "%C3%A9")
}

func TestIsGRPC(t *testing.T) {
	f := func(s string, want bool) {
		t.Helper()
		if IsType(s) != want {
			t.Errorf("%q", s)
		}
	}
	f("application/grpc", true)
	f("Application/GRPC+proto", true)
	f("application/grpc+proto", true)
	f("application/grpc;x=y", true)
	f("application/grpc-web", false)
	f("application/json", false)
	f("", false)
}

func TestParsePushback(t *testing.T) {
	f := func(v string, want time.Duration) {
		t.Helper()
		if got := ParsePushback(v); got != want {
			t.Errorf("%q: %v, want %v", v, got, want)
		}
	}
	f("0", 0)
	f("25", 25*time.Millisecond)
	f("-1", Never)
	f("", Never)
	f("soon", Never)
	f("99999999999", Never)
}

func TestCodes(t *testing.T) {
	f := func(s string, number int, unhealthy, unserved, fails bool) {
		t.Helper()
		if c := ParseCode(s); c.Number() != number || c.Unhealthy() != unhealthy || c.Unserved() != unserved || c.ServerError() != fails {
			t.Errorf("%q: %d %v %v %v", s, c.Number(), c.Unhealthy(), c.Unserved(), c.ServerError())
		}
	}
	f("0", 0, false, false, false)
	f("1", 1, false, true, false)
	f("2", 2, false, false, true)
	f("4", 4, true, true, true)
	f("5", 5, false, false, false)
	f("8", 8, false, true, false)
	f("12", 12, false, false, true)
	f("13", 13, false, false, true)
	f("14", 14, true, true, true)
	f("16", 16, false, false, false)
	for _, s := range []string{"17", "18", "255", "256", "70000", "-1", "", "OK"} {
		f(s, 2, false, false, true)
	}
	if NoCall.Known() || Awaited.Known() || !OK.Known() || !Unauthenticated.Known() {
		t.Error("Known is wrong")
	}
}

func TestParseTimeouts(t *testing.T) {
	grpc := func(s string, want time.Duration, ok bool) {
		t.Helper()
		if got, is := ParseTimeout(s); got != want || is != ok {
			t.Errorf("grpc-timeout %q: %v %v, want %v %v", s, got, is, want, ok)
		}
	}
	grpc("1S", time.Second, true)
	grpc("250m", 250*time.Millisecond, true)
	grpc("99999999u", 99_999_999*time.Microsecond, true)
	grpc("7n", 7, true)
	grpc("2M", 2*time.Minute, true)
	grpc("99999999H", math.MaxInt64, true)
	for _, bad := range []string{"", "S", "1", "1s", "-1S", "+1S", "123456789S", "1.5S", "1 S", "0x1S"} {
		grpc(bad, 0, false)
	}
}

func TestAppendTimeout(t *testing.T) {
	for d, want := range map[time.Duration]string{150 * time.Millisecond: "150000u", 100 * time.Second: "100000m", 100 * time.Hour: "360000S", math.MaxInt64: "2562047H"} {
		if got := string(AppendTimeout(nil, d)); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

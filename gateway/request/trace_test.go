package request

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/config"
)

const clientTrace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"

// These tests follow the cases of W3C's test suite for level 1, at its strictest. Package telemetry tests the grammar of traceparent.

func TestTraceparentFields(t *testing.T) {
	f := func(fields string, continued bool, flags string) {
		t.Helper()
		r := get(new(Rules), "/", fields+"\r\ntracestate: a=b\r\n")
		got := string(r.AppendTraceparent(nil))
		if (got[:35] == clientTrace[:35]) != continued || r.Trace.HasState != continued || got[:53] == clientTrace || got[53:] != flags {
			t.Errorf("%q: %s, %+v", fields, got, r.Trace)
		}
	}
	f("TrAcEpArEnT: \t"+clientTrace+"01 \t", true, "01")
	f("traceparent: "+clientTrace+"ff", true, "03")
	f("traceparent: cc"+clientTrace[2:]+"01-later", true, "01")
	f("traceparent: "+clientTrace+"001", false, "00")
	f("trace-parent: "+clientTrace+"01", false, "00")
	f("traceparent: "+clientTrace+"01\r\ntraceparent: "+clientTrace+"01", false, "00")
}

func TestTracestate(t *testing.T) {
	long, members := func(n int) string { return strings.Repeat("k", n) }, "a=1"
	for i := range 31 {
		members += fmt.Sprintf(",k%d=1", i)
	}
	for valid, lists := range map[bool][]string{ // | separates fields
		true: {"a=1,b=2", "a=1|b=2|c=3", "a=1|", "|a=1", "a=1 \t, ,\tb=2", "az09_-*/= !~", "1t@a-0_*/=1", members,
			long(256) + "=1", long(241) + "@" + long(14) + "=1", "a=" + long(256)},
		false: {"", ",", "a", "a=", "=1", "a =1", "A=1", "_a=1", "1a=1", "a.b=1", "a=1,a=1", "a=1|a=2", "a@=1,b=2", "@a=1", "a@@b=1", "a@b@c=1",
			"a=b=c", "a=é", "a=1\t2", members + "|z=1", long(257) + "=1", long(242) + "@v=1", "t@" + long(15) + "=1", "a=" + long(257)},
	} {
		for _, list := range lists {
			r := get(new(Rules), "/", "traceparent: "+clientTrace+"00"+strings.ReplaceAll("|"+list, "|", "\r\nTraceState: ")+"\r\n")
			if r.Trace.HasState != valid || valid && r.Tracestate() != strings.ReplaceAll(list, "|", ",") {
				t.Errorf("%q became %q", list, r.Tracestate())
			}
		}
	}
}

func TestSampling(t *testing.T) {
	f := func(parent string, share config.Percent, trusted bool, flags string, least, most int) {
		t.Helper()
		r, n := get(new(Rules), "/", "traceparent: "+clientTrace+flags+"\r\n"), 0
		r.Tracing, r.Trusted = &config.Tracing{Parent: parent, Sample: share}, trusted
		for range 1000 {
			if r.readTrace(); r.Trace.Sampled {
				n++
			}
		}
		if n < least || n > most || r.Trace.Sampled != (r.Trace.Flags == 1) {
			t.Errorf("%d of 1000 are sampled; %+v", n, r.Trace)
		}
	}
	f("follow", 0, false, "01", 1000, 1000)
	f("follow", 1, false, "00", 0, 0)
	f("follow", 0.25, false, "invalid", 150, 350)
	f("trusted", 0, true, "01", 1000, 1000)
	f("trusted", 0, false, "01", 0, 0)
	f("ignore", 1, true, "00", 1000, 1000)
}

func TestOverloadDoesNotLetClientsSample(t *testing.T) {
	for parent, flags := range map[string]byte{"follow": 1, "trusted": 0, "ignore": 0} {
		r := get(new(Rules), "/", "traceparent: "+clientTrace+"01\r\n")
		r.Tracing, r.NoSpans = &config.Tracing{Parent: parent, Sample: 1, Errors: true}, true
		if r.readTrace(); r.Trace.Flags != flags || r.Trace.Sampled || r.Trace.Recording {
			t.Errorf("parent: %s gives %+v", parent, r.Trace)
		}
	}
}

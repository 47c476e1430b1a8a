package bandwidth

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func sample(flows int) section {
	s := section{rule: 7, summary: summary{limits: small, level: 500, used: 900, weight: 1.5, active: 2, correction: -0.125}}
	s.flows = []usage{}
	for i := range flows {
		u := usage{key: uint64(i), bytes: 1 << (i % 64), rate: 300, balance: int64(5 - i), span: Interval}
		u.waiting = i%2 == 0
		u.held = i%3 == 0
		s.flows = append(s.flows, u)
	}
	return s
}

// Released gateways read this format, so it must not change.
func TestFrameFormat(t *testing.T) {
	const want = "\x01\x00\x00\x00\x09\x01a" + "\x00\x00\x00\x00\x00\x00\x00\x07\xe8\x07\x64\x00" +
		"\x43\xfa\x00\x00\x44\x61\x00\x00\x3f\xc0\x00\x00\x40\x00\x00\x00\xbe\x00\x00\x00\x01" +
		"\x00\x00\x00\x00\x00\x00\x00\x00\x01\xac\x02\x0a\x93\x03"
	if got := encode("a", 9, []section{sample(1)}); len(got) != 1 || string(got[0]) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongSectionsAreSplit(t *testing.T) {
	want := sample(500)
	name := strings.Repeat("n", 255)
	var flows []usage
	for _, b := range encode(name+"cut", 9, []section{want, sample(0)}) {
		f, err := decode(b)
		if err != nil || len(b) > MaxFrame || f.sender != name || f.sequence != 9 {
			t.Fatalf("a frame of %d bytes from %q: %v", len(b), f.sender, err)
		}
		for _, s := range f.sections {
			if s.summary != want.summary {
				t.Errorf("got the summary %+v, want %+v", s.summary, want.summary)
			}
			flows = append(flows, s.flows...)
		}
	}
	if !reflect.DeepEqual(flows, want.flows) {
		t.Errorf("%d flows arrived, and they differ from the %d that were sent", len(flows), len(want.flows))
	}
}

func TestBadFramesAreRejected(t *testing.T) {
	f := func(what string, change func(s *section)) {
		t.Helper()
		s := sample(1)
		change(&s)
		if _, err := decode(encode("a", 1, []section{s})[0]); !errors.Is(err, errMalformed) {
			t.Errorf("%s: got the error %v", what, err)
		}
	}
	f("not a number", func(s *section) { s.used = math.NaN() })
	f("infinity", func(s *section) { s.level = math.Inf(1) })
	f("a negative weight", func(s *section) { s.weight = -1 })
	f("no span", func(s *section) { s.flows[0].span = 0 })
	f("a span of a day", func(s *section) { s.flows[0].span = 24 * time.Hour })

	good := encode("a", 1, []section{sample(1)})[0]
	if _, err := decode(good[:len(good)-1]); !errors.Is(err, errMalformed) {
		t.Errorf("a truncated frame: got the error %v", err)
	}
	good[0]++
	if _, err := decode(good); !errors.Is(err, errVersion) {
		t.Errorf("a later version: got the error %v", err)
	}
}

// FuzzReceive checks that no frame stops a flow, frees it from its limit, or makes this gateway send a bad frame.
func FuzzReceive(f *testing.F) {
	f.Add(encode("a", 1, []section{sample(0)})[0])
	f.Add(encode("b", math.MaxUint32, []section{sample(3), {rule: 8}})[0])
	f.Fuzz(func(t *testing.T, b []byte) {
		var n Node
		limits := Limits{Rate: 1000, Burst: 100, Total: 2000}
		flow := n.Install(map[uint64]Limits{7: limits}, 0)[7].Hold(1, 0)
		flow.Reserve(1000, 0)
		for i := range 3 {
			now := mono.Time(i+1) * mono.Time(Interval)
			n.Receive(b, now)
			for _, sent := range n.Step("self", now) {
				if _, err := decode(sent); err != nil {
					t.Fatalf("this gateway sent a bad frame: %v", err)
				}
			}
			if !(flow.rate > 0 && flow.rate <= maxGain*float64(limits.Rate)) {
				t.Fatalf("the flow has the rate %v", flow.rate)
			}
		}
	})
}

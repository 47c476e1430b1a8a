package demo

import (
	"io"
	"strings"
	"testing"
)

func TestChecksFailOutsideTheirBounds(t *testing.T) {
	r := seen{elapsed: 2.5}
	r.SendingSeconds, r.Sent, r.Unsent = 4, 500, 500 // the clients asked for two seconds
	for admitted, want := range map[int]Outcome{139: {Failed: 1}, 140: {Passed: 1}, 260: {Passed: 1}, 261: {Failed: 1}} {
		s := stage{Options: Options{Out: io.Discard}}
		if s.checkLimit("admitted", admitted, r, 100, 10); s.outcome != want {
			t.Errorf("%d admitted: got %+v, want %+v", admitted, s.outcome, want)
		}
	}
	s := stage{Options: Options{Out: io.Discard}}
	s.checkServed("nothing sent", counts{})
	s.checkServed("too few", counts{Sent: 100, Admitted: 89})
	if s.outcome.Failed != 2 {
		t.Errorf("got %+v, want two failures", s.outcome)
	}
}

func TestMetricsMatchWholeNamesAndValues(t *testing.T) {
	const page metrics = `# TYPE weir_http_requests_total counter
weir_http_requests_total{code="2xx",route="a"} 1e+03
weir_http_requests_total{code="2xx",route="not-5xx"} 2
weir_http_requests_total{code="4xx",route="a"} 7
weir_http_requests_total_other 9
weir_refusals_total{reason="limited"} 6
`
	if got, want := page.responses(), (responses{all: 1009, admitted: 1002, limited: 6}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestChartKeepsItsWidth(t *testing.T) {
	for n, want := range map[counts]string{
		{}: strings.Repeat(" ", 30) + "    0 of 0",
		{Sent: 60, Admitted: 30, Limited: 20, Shed: 10}: "███░░x" + strings.Repeat(" ", 24) + "   30 of 60",
		{Sent: 900, Admitted: 900}:                      strings.Repeat("█", 30) + "  900 of 900",
	} {
		if got := (chart{full: 300}).row(n); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

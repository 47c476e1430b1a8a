package alertrules

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/pace"
	"weir/shaping/permits"
)

func TestUnreportedLoad(t *testing.T) {
	var r Rules
	r.unreportedLoad(map[string]string{"model": "it reports only named_metrics.queue"}, time.Minute)
	if got := summaries(&r); len(got) != 1 || !strings.Contains(got[0], "unknown for pool model, so backpressure.signals.endpoints has no effect (it reports only named_metrics.queue)") {
		t.Errorf("got %q", got)
	}
}

func TestUnsharedBandwidth(t *testing.T) {
	peers := []permits.Peer{{Name: "well"}, {Name: "gone", Lost: true}}
	var r Rules
	r.unsharedBandwidth([]pace.View{{Rule: "local"}}, peers, time.Minute)
	if got := summaries(&r); len(got) > 0 {
		t.Errorf("a local rule gives %q", got)
	}
	edited := pace.View{Rule: "files", Scope: "cluster", Unshared: "the rule has different rates on b"}
	r.unsharedBandwidth([]pace.View{edited, edited}, peers, time.Minute)
	got := summaries(&r)
	for i, want := range []string{"because the rule has different rates on b", "gone has crashed"} {
		if len(got) != 2 || !strings.Contains(got[i], want) {
			t.Fatalf("got %q, want %q at %d", got, want, i)
		}
	}
	if r.found[1].After != time.Minute {
		t.Errorf("the alert begins after %v, want a minute", r.found[1].After)
	}
}

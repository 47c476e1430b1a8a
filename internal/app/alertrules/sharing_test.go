package alertrules

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/fleet"
)

func TestUnsharedLimits(t *testing.T) {
	local := config.Policy{Algorithm: "token_bucket", Scope: "local"}
	bucket := config.Policy{Algorithm: "token_bucket", Scope: "cluster"}
	quota := config.Policy{Algorithm: "quota", Scope: "cluster"}
	approximate := config.Policy{Algorithm: "token_bucket", Scope: "cluster", Sharing: "approximate"}
	link := func(l fleet.Link, silent ...string) fleet.Unshared {
		l.Peer = "b"
		return fleet.Unshared{Links: []fleet.Link{l}, Silent: silent}
	}
	alone := func(d time.Duration) fleet.Unshared {
		return fleet.Unshared{Alone: true, AloneFor: d, JoinProblem: "nothing answers"}
	}
	for i, c := range []struct {
		policy   config.Policy
		unshared fleet.Unshared
		want     string // peer, severity, whether it is transient, and the start of the summary
	}{
		{bucket, link(fleet.Link{NoStream: true, Heard: true}), "b critical false a can't connect to the TCP port of b"},
		{bucket, link(fleet.Link{NoStream: true, Heard: true, Inbound: true}), "a critical false b can't connect to the TCP port of a"},
		{bucket, link(fleet.Link{NoStream: true, Inbound: true}), "b critical false b is not responding"},
		{bucket, link(fleet.Link{NoStream: true, Heard: true, Slow: true}), "b critical false b is too slow"},
		{quota, link(fleet.Link{Heard: true}, "b"), "b critical false a can't connect"},
		{bucket, link(fleet.Link{Heard: true}, "b"), ""},
		{local, link(fleet.Link{NoStream: true}), ""},
		{approximate, link(fleet.Link{NoUDP: true}), "b critical false UDP packets from b"},
		{approximate, link(fleet.Link{NoUDP: true, NoStream: true}), "b critical false b is not responding"},
		{bucket, link(fleet.Link{NoUDP: true}), ""},
		{bucket, alone(29 * time.Second), ""},
		{quota, alone(29 * time.Second), "a warning true gateway a cannot reach"},
		{bucket, alone(30 * time.Second), "a warning false gateway a cannot reach"},
		{bucket, alone(5 * time.Minute), "a critical false gateway a cannot reach"},
		{bucket, fleet.Unshared{AloneFor: time.Hour}, ""},
	} {
		conf := &config.Config{Policies: []config.Policy{c.policy}}
		conf.Node.Name = "a"
		var r Rules
		r.sharing(conf, c.unshared)
		got := ""
		for _, found := range r.found {
			got = fmt.Sprintln(found.Labels["peer"], found.Severity, found.Transient, found.Summary)
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%d: got %q, want %q", i, got, c.want)
		}
	}
}

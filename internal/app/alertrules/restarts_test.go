package alertrules

import (
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/usage/report"
)

// expectWait checks that the rules have found one condition, and whether it allows for a restart.
func expectWait(t *testing.T, name string, r *Rules, transient bool) {
	t.Helper()
	want := 30 * time.Second
	if transient {
		want = 5 * time.Minute
	}
	if len(r.found) != 1 || r.found[0].Transient != transient || r.found[0].After != want {
		t.Errorf("%s: found %+v, want a wait of %v", name, r.found, want)
	}
}

func TestOnlyAGatewayThatHasNotCrashedGetsTimeToReturn(t *testing.T) {
	for name, c := range map[string]struct {
		kind      string
		crashed   []string
		transient bool
	}{
		"it has left":         {"unreached", nil, true},
		"another has crashed": {"unreached", []string{"b"}, true},
		"it has crashed":      {"unreached", []string{"a"}, false},
		"its usage is lost":   {"lost", nil, false},
	} {
		r := New(Sources{UsageGaps: func() []report.Gap { return []report.Gap{{Gateway: "a", Kind: c.kind}} }})
		r.gaps(30*time.Second, c.crashed, nil, time.Now())
		expectWait(t, name, r, c.transient)
	}
}

func TestRunningGatewayGetsLittleTimeToOpenItsUsageStore(t *testing.T) {
	r := New(Sources{UsageGaps: func() []report.Gap { return []report.Gap{{Gateway: "a", Kind: "unreached"}} }})
	began := time.Now()
	for _, step := range []struct {
		name      string
		second    int
		running   []string
		transient bool
	}{
		{"it has closed its store to stop", 0, []string{"a"}, true},
		{"it has left", 10, nil, true},
		{"it is rebooting", 119, nil, true},
		{"it has just joined", 120, []string{"a"}, true},
		{"it may still be starting", 149, []string{"a"}, true},
		{"its store stays unreadable", 150, []string{"a"}, false},
	} {
		r.found = nil
		r.gaps(30*time.Second, nil, step.running, began.Add(time.Duration(step.second)*time.Second))
		expectWait(t, step.name, r, step.transient)
	}
}

func TestOnlyRaftGetsTimeForItsMembersToReturn(t *testing.T) {
	raft := config.Control{Members: []string{"a", "b", "c"}}
	away := api.ControlGateway{Health: api.HealthAway, Error: "no majority"}
	for name, c := range map[string]struct {
		control   config.Control
		self      api.ControlGateway
		crashed   []string
		transient bool
	}{
		"members are down":         {raft, away, nil, true},
		"a non-member has crashed": {raft, away, []string{"d"}, true},
		"a member has crashed":     {raft, away, []string{"b"}, false},
		"the log was rolled back":  {raft, api.ControlGateway{Health: api.HealthRewound, Error: "rewound"}, nil, false},
		"the disk is full too":     {raft, api.ControlGateway{Health: api.HealthAway, FileError: "no space"}, nil, false},
		"PostgreSQL is down":       {config.Control{Postgres: "host=db"}, away, nil, false},
	} {
		r := New(Sources{ControlStore: func() api.ControlGateway { return c.self }})
		r.controlStore(&config.Config{Control: c.control, Alerts: config.Alerts{After: 30 * time.Second}}, c.crashed)
		expectWait(t, name, r, c.transient)
	}
}

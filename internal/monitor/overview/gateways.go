package overview

import (
	"maps"
	"slices"
	"time"

	"weir/internal/base/printable"
	"weir/internal/fleet"
	"weir/internal/telemetry/finding"
)

// startTakes is the time from a gateway's join until it reports.
const startTakes = 15 * time.Second

// judgeGateways adds the worst that can be said about each gateway, and whether it is slow.
func (f *facts) judgeGateways() {
	members := f.members
	if len(members) == 0 {
		members = []fleet.MemberView{{Name: f.node}}
	}
	successors := fleet.Successors(members)
	for _, m := range slices.Concat(members, forgotten(members, f.health)) {
		labels := finding.Labels{"peer": m.Name}
		if m.Slow && m.State != "dead" {
			f.add(finding.GatewaySlow, labels, time.Time{},
				"It is often late, so shared limits have stopped waiting for it. It still serves its own clients", "Check its CPU and its network")
		}
		const leftOut = "The gateway's traffic is not included in these numbers"
		checkAddress := "If " + m.Address.Addr().String() + " is the wrong address for it, set its cluster.advertise"
		isSilent := slices.Contains(f.unreachable, m.Name) && f.now.Sub(m.Since) >= startTakes
		switch {
		case successors[m.Name] != "":
			f.add(finding.GatewayReplaced, labels, m.Since, successors[m.Name]+" has joined since then")
		case m.State == "dead":
			f.add(finding.GatewayDown, labels, m.Since, leftOut, checkAddress)
		case isSilent && !m.Slow:
			f.add(finding.GatewaySilent, labels, time.Time{},
				"The gateway is slow, or its TCP port "+m.Address.String()+" is unreachable", leftOut, checkAddress)
		case f.health[m.Name] != nil:
			f.judgeConfiguration(m.Name)
		}
	}
}

// unreplaced returns the dead members that have no successor.
func unreplaced(members []fleet.MemberView) []fleet.MemberView {
	successors := fleet.Successors(members)
	return slices.DeleteFunc(members, func(m fleet.MemberView) bool { return m.State != "dead" || successors[m.Name] != "" })
}

// forgotten returns the dead gateways that peers remember, and that members lacks. A gateway that starts learns only of the
// running ones.
func forgotten(members []fleet.MemberView, peers map[string]*Health) (dead []fleet.MemberView) {
	for _, peer := range slices.Sorted(maps.Keys(peers)) {
		for _, lost := range peers[peer].Lost {
			isIt := func(m fleet.MemberView) bool { return m.Name == lost.Name }
			if !slices.ContainsFunc(members, isIt) && !slices.ContainsFunc(dead, isIt) {
				dead = append(dead, lost)
			}
		}
	}
	return dead
}

// judgeConfiguration compares a gateway's store and files with those of the others.
func (f *facts) judgeConfiguration(node string) {
	h, own := f.health[node], f.health[f.node]
	labels := finding.Labels{"peer": node}
	switch file := fileMissingFrom(h, f.health); {
	case h.ControlStore != own.ControlStore && h.ControlStore != "":
		f.add(finding.StoreSeparate, labels, time.Time{},
			"API keys, suspensions and blocks differ between the gateways", "Give all gateways the same `control` section")
	case file.Overdue, file.Name != "" && f.health[file.Holder].reportsMissingFile(node):
		f.add(finding.FileMissing, labels, time.Time{},
			"The gateway lacks the protected routes that "+file.Holder+" has in "+printable.Text(file.Name),
			"Restore the file on this gateway, or remove it from all gateways if its routes are meant to go", h.ReloadError)
	case !h.ReloadFailed.IsZero():
		cause := "See the gateway's log for the error"
		if h.ReloadError != "" {
			cause = "Cause: " + h.ReloadError
		}
		f.add(finding.ReloadFailed, labels, h.ReloadFailed, "The gateway is still using the previous configuration", cause)
	case h.differsFrom(own):
		f.add(finding.ConfigDiffers, labels, time.Time{},
			"Routes, limits or API keys may differ depending on which gateway receives a request", "Give all gateways the same files and variables")
	}
}

package alertrules

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// This file reports why the gateways don't share their limits.

// joinTakes is how long a gateway may be without a peer before that is worth a look.
const joinTakes = 30 * time.Second

// needs says what a configuration's limits need from the network.
type needs struct {
	counters bool // whether some usage counters are shared
	tcp, udp bool
}

func needsOf(conf *config.Config) (n needs) {
	for i := range conf.Policies {
		switch p := &conf.Policies[i]; {
		case p.Scope != "cluster":
		case p.Counts():
			n.counters = true
			n.tcp = true
		case p.Sharing == "approximate":
			n.udp = true
		default:
			n.tcp = true
		}
	}
	for i := range conf.Pools {
		n.tcp = n.tcp || conf.SharesPermits(&conf.Pools[i])
	}
	for i := range conf.Shaping {
		n.udp = n.udp || conf.Shaping[i].Scope == "cluster"
	}
	return n
}

func (r *Rules) sharing(conf *config.Config, u fleet.Unshared) {
	after := conf.Alerts.After
	need := needsOf(conf)
	r.alone(conf, u, need)
	r.lateDecisions(conf, u.LateDecisions, time.Now())
	reported := map[string]bool{}
	report := func(peer, format string, args ...any) {
		if !reported[peer] {
			reported[peer] = true
			r.add(finding.CountsUnshared, after, alerts.Labels{"peer": peer}, format, args...)
		}
	}
	for _, name := range u.Twins {
		if need.tcp || need.udp {
			report(name, "two gateways are named %s and cannot communicate, so shared limits may be exceeded: "+
				"give each gateway a unique node.name", name)
		}
	}
	for _, l := range u.Links {
		lacksUDP := l.NoUDP && need.udp
		isNeeded := (l.NoStream && (need.tcp || lacksUDP)) || (slices.Contains(u.Silent, l.Peer) && need.counters)
		switch {
		case isNeeded:
			culprit, cause := explainLink(conf.Node.Name, l)
			report(culprit, "%s. Shared limits may be exceeded", cause)
		case lacksUDP:
			report(l.Peer, "UDP packets from %s don't reach %s, so limits with `sharing: approximate` and shared bandwidth limits are wrong: "+
				"allow UDP between %s and %s", l.Peer, conf.Node.Name, l.Address, l.OwnAddress)
		}
	}
}

func (r *Rules) outdatedGateways(after time.Duration) {
	for _, m := range r.from.Fleet.Outdated() {
		r.add(finding.GatewayOutdated, after, alerts.Labels{"peer": m.Name},
			"gateway %s runs weir %s, so shared limits may be exceeded and usage reports may be incomplete. "+
				"Upgrade it now. In a rolling upgrade, bring the whole fleet to each release in turn", m.Name, printable.Text(m.Version))
	}
}

// explainLink returns the gateway that is probably at fault for a broken TCP link, and why.
func explainLink(self string, l fleet.Link) (culprit, cause string) {
	const closed = "%s can't connect to the TCP port of %s at %s, although UDP works: open that port between the gateways"
	switch {
	case l.Slow:
		return l.Peer, fmt.Sprintf("%s is too slow to respond to %s: check its CPU and its network", l.Peer, self)
	case !l.Heard:
		return l.Peer, fmt.Sprintf("%s is not responding to %s: check that it is running and has enough CPU, "+
			"and that %s is reachable over TCP and UDP; if that is the wrong address, set cluster.advertise", l.Peer, self, l.Address)
	case l.Inbound:
		return self, fmt.Sprintf(closed, l.Peer, self, l.OwnAddress)
	}
	return l.Peer, fmt.Sprintf(closed, self, l.Peer, l.Address)
}

// alone reports a gateway that reaches none of the gateways in cluster.join. That gets more serious as it lasts.
func (r *Rules) alone(conf *config.Config, u fleet.Unshared, need needs) {
	isEarly := u.AloneFor < joinTakes
	if u.JoinProblem == "" || (isEarly && (!u.Alone || !need.counters)) {
		return
	}
	c := r.add(finding.GatewayAlone, max(conf.Alerts.After, fleet.RestartTakes), alerts.Labels{"peer": conf.Node.Name},
		"gateway %s cannot reach any other gateway in cluster.join, so it shares no limits or usage: %s", conf.Node.Name, u.JoinProblem)
	c.Transient = isEarly
	if u.AloneFor >= fleet.RestartTakes {
		c.Severity = alerts.Critical
	}
}

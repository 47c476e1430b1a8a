package fleet

import (
	"net/netip"
	"slices"
	"time"

	"weir/internal/cluster"
	"weir/internal/telemetry"
)

// View is what GET /api/v1/cluster shows.
type View struct {
	Enabled bool         `json:"enabled" doc:"Whether clustering is enabled."`
	Name    string       `json:"name,omitempty" doc:"The cluster's name."`
	Nodes   int          `json:"nodes" doc:"The number of gateways that share rate limits, including this one."`
	Heard   int          `json:"heard" doc:"The number of gateways that this gateway is in contact with, including itself."`
	Share   float64      `json:"share" doc:"The multiplier applied to this gateway's share of each rate limit. It is below 1 if the gateway can reach only a minority of the cluster."`
	HotKeys int          `json:"hot_keys" doc:"The number of keys that are busy enough for gateways to gossip their usage. It counts only limits that are shared approximately."`
	Members []MemberView `json:"members" doc:"The known gateways, including those that died or left in the last ten minutes."`
	Sent    trafficView  `json:"sent" doc:"The cluster traffic that this gateway has sent."`
	Recv    trafficView  `json:"received" doc:"The cluster traffic that this gateway has received."`
	Dropped uint64       `json:"dropped" doc:"The number of incoming cluster messages dropped because this gateway could not keep up."`
}

type trafficView struct {
	Frames uint64 `json:"frames" doc:"The number of cluster messages that carried updates to shared rate limits."`
	Bytes  uint64 `json:"bytes" doc:"The total size of the messages that carried rate limit updates, in bytes."`
	Wire   uint64 `json:"wire_bytes" doc:"The size of all cluster traffic, including gossip and direct calls, in bytes."`
}

// MemberView is one gateway in a View.
type MemberView struct {
	Name    string         `json:"name" doc:"The gateway's name."`
	Self    bool           `json:"self,omitempty" doc:"Whether this is the gateway that served the request."`
	Address netip.AddrPort `json:"address" doc:"The cluster address that the gateway advertises."`
	Zone    string         `json:"zone,omitempty" doc:"The gateway's zone, if it has one."`
	Version string         `json:"version" doc:"The version of weir that the gateway runs."`
	State   string         `json:"state" doc:"The gateway's state: alive, suspect, dead or left."`
	Slow    bool           `json:"slow,omitempty" doc:"Whether the gateway is late so often that shared limits have stopped waiting for it."`
	Since   time.Time      `json:"since" doc:"When the gateway joined, left or was declared dead."`
	RTT     float64        `json:"rtt_ms,omitempty" doc:"The round-trip time of the last probe, in milliseconds. Omitted until the gateway has been probed."`
	Lag     float64        `json:"lag_ms" doc:"The time since the last message from the gateway, in milliseconds. 0 if the gateway is no longer in the cluster."`
	Lost    uint64         `json:"lost_frames" doc:"The estimated number of messages from the gateway that were lost."`
	Config  string         `json:"config,omitempty" doc:"The hash of the gateway's configuration, if known."`

	FirstSeen time.Time `json:"-"` // when the name first joined; zero if unknown
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// View returns the body of GET /api/v1/cluster. configs has the hashes of the members' configurations, by name.
func (f *Fleet) View(configs map[string]string) View {
	if f == nil || f.node == nil {
		return View{Nodes: 1, Heard: 1, Share: 1, Members: []MemberView{}}
	}
	limits, net := f.Limits.Stats(), f.node.Stats()
	spending := net.Kinds[cluster.KindSpending]
	v := View{Enabled: true, Name: f.conf.Cluster, Nodes: limits.Nodes, Heard: limits.Heard, Share: limits.Share, HotKeys: limits.Cells, Dropped: net.Dropped,
		Sent: trafficView{spending.Sent.Count, spending.Sent.Bytes, net.PacketsSent.Bytes + net.StreamBytesSent},
		Recv: trafficView{spending.Received.Count, spending.Received.Bytes, net.PacketsReceived.Bytes + net.StreamBytesReceived}}
	slow := f.slow()
	for _, m := range f.node.Members() {
		v.Members = append(v.Members, MemberView{
			Name:      m.Name,
			Self:      m.Self,
			Address:   m.Address,
			Zone:      m.Zone,
			Version:   m.Version,
			State:     m.State.String(),
			Slow:      slices.Contains(slow, m.Name),
			Since:     m.Since,
			RTT:       ms(m.RTT),
			Lag:       ms(m.Lag),
			Lost:      m.Lost,
			Config:    configs[m.Name],
			FirstSeen: m.FirstSeen,
		})
	}
	return v
}

// Successors returns, for each dead gateway that has one, a gateway that first joined after its death. An orchestrator replaces
// a gateway under a new name, and the dead one stays listed for ten minutes. A known gateway that rejoins replaces no other.
func Successors(members []MemberView) map[string]string {
	members = slices.Clone(members)
	for i, m := range members {
		if m.State == "alive" && !m.FirstSeen.IsZero() {
			members[i].Since = m.FirstSeen
		}
	}
	slices.SortFunc(members, func(a, b MemberView) int { return a.Since.Compare(b.Since) })
	found := map[string]string{}
	var dead []string
	for _, m := range members {
		if m.State == "dead" {
			dead = append(dead, m.Name)
		} else if m.State == "alive" && !m.Self && len(dead) > 0 {
			found[dead[0]] = m.Name
			dead = dead[1:]
		}
	}
	return found
}

// Stats returns the fleet's metrics, or false if the gateway runs alone.
func (f *Fleet) Stats() (telemetry.ClusterStats, bool) {
	if f == nil || f.node == nil {
		return telemetry.ClusterStats{}, false
	}
	limits, net := f.Limits.Stats(), f.node.Stats()
	s := telemetry.ClusterStats{Alive: net.Alive, Suspect: net.Suspect, Dead: net.Dead, Left: net.Left, Share: limits.Share, HotKeys: limits.Cells,
		SentBytes: net.PacketsSent.Bytes + net.StreamBytesSent, ReceivedBytes: net.PacketsReceived.Bytes + net.StreamBytesReceived,
		SentFrames: net.Kinds[cluster.KindSpending].Sent.Count, ReceivedFrames: net.Kinds[cluster.KindSpending].Received.Count, Dropped: net.Dropped,
		NamesTaken: net.Conflicts, Refused: net.Refused}
	counts := f.policies.Counts.Status()
	s.CountWaits, s.CountRetries = counts.Waited, counts.Busy
	owners := f.policies.Owners.Stats()
	s.OwnerWaits = owners.Asked
	s.OwnerTimeouts = owners.TimedOut
	s.LateDecisions = owners.TimedOut + counts.Late
	s.OwnerRecords = owners.Records
	s.CountSilent = len(counts.Silent)
	for _, m := range slices.DeleteFunc(f.node.Members(), func(m cluster.Member) bool { return m.Self || m.State > cluster.Suspect }) {
		s.Lag = append(s.Lag, telemetry.PeerLag{Node: m.Name, Lag: m.Lag})
	}
	return s, true
}

package fleet

import (
	"net/netip"
	"slices"
	"time"

	"weir/cluster"
	"weir/telemetry"
)

// View is what GET /api/v1/cluster shows.
type View struct {
	Enabled bool         `json:"enabled"`
	Name    string       `json:"name,omitempty"`
	Nodes   int          `json:"nodes"`
	Heard   int          `json:"heard"`
	Share   float64      `json:"share"`
	HotKeys int          `json:"hot_keys"`
	Members []MemberView `json:"members"`
	Sent    trafficView  `json:"sent"`
	Recv    trafficView  `json:"received"`
	Dropped uint64       `json:"dropped"`
}

type trafficView struct {
	Frames uint64 `json:"frames"`
	Bytes  uint64 `json:"bytes"`
	Wire   uint64 `json:"wire_bytes"`
}

// MemberView is one gateway in a View.
type MemberView struct {
	Name    string         `json:"name"`
	Self    bool           `json:"self,omitempty"`
	Address netip.AddrPort `json:"address"`
	Zone    string         `json:"zone,omitempty"`
	Version string         `json:"version"`
	State   string         `json:"state"`
	Since   time.Time      `json:"since"`
	RTT     float64        `json:"rtt_ms,omitempty"`
	Lag     float64        `json:"lag_ms"`
	Lost    uint64         `json:"lost_frames"`
	Config  string         `json:"config,omitempty"`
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
	for _, m := range f.node.Members() {
		v.Members = append(v.Members, MemberView{m.Name, m.Self, m.Address, m.Zone, m.Version, m.State.String(), m.Since, ms(m.RTT), ms(m.Lag), m.Lost, configs[m.Name]})
	}
	return v
}

// Successors returns, for each dead gateway that has one, a gateway that joined after its death. An orchestrator replaces
// a gateway under a new name, and the dead one stays listed for ten minutes.
func Successors(members []MemberView) map[string]string {
	members = slices.Clone(members)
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
	s.CountSilent = len(counts.Silent)
	for _, m := range slices.DeleteFunc(f.node.Members(), func(m cluster.Member) bool { return m.Self || m.State > cluster.Suspect }) {
		s.Lag = append(s.Lag, telemetry.PeerLag{Node: m.Name, Lag: m.Lag})
	}
	return s, true
}

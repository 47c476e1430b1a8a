package controlstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/cluster/rpc"
	"weir/internal/control"
	"weir/internal/fleet"
)

// The calls between gateways.
var (
	statusMethod = rpc.Method[rpc.None, api.ControlGateway]{
		Topic:    "control.status",
		Request:  rpc.Empty(),
		Response: rpc.JSON[api.ControlGateway](),
	}
	recordsMethod = rpc.JSONMethod[uint64, recordsPage]("control.records") // takes the number of the first record
)

const (
	peerTimeout = time.Second
	seedTimeout = 30 * time.Second
)

// recordsPage is a part of a gateway's copy.
type recordsPage struct {
	Records []control.Record `json:"records"`
	Next    uint64           `json:"next"` // 0 after the last page
}

func (s *Store) answerPeers() {
	rpc.Serve(s.fleet, statusMethod, func(context.Context, rpc.None) (api.ControlGateway, error) { return s.Self(), nil })
	rpc.Serve(s.fleet, recordsMethod, func(_ context.Context, from uint64) (recordsPage, error) {
		return pageOf(s.store.State().Records(), from), nil
	})
}

func pageOf(records []control.Record, from uint64) (page recordsPage) {
	size := 0
	for _, r := range records {
		if r.N < from {
			continue
		}
		size += len(r.Data)
		if size > control.MaxRecord && len(page.Records) > 0 {
			page.Next = r.N
			break
		}
		page.Records = append(page.Records, r)
	}
	return page
}

// peers asks the other gateways of the cluster where they stand.
func (s *Store) peers(ctx context.Context) (all []api.ControlGateway) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, s.fleet, statusMethod, rpc.None{}) {
		g := reply.Value
		if reply.Err != nil {
			g = api.ControlGateway{Name: reply.Node, Health: api.HealthUnreachable, Error: reply.Err.Error()}
		}
		g.Separate = reply.Err == nil && (g.Store != s.backend.id() || !s.backend.shared())
		all = append(all, g)
	}
	return all
}

// rulesVersion is 1 for gateways that refuse a deleted customer's login, and match blocks as routes do.
// Release d5005b3 warns of a gateway that reports less.
const rulesVersion = 1

// Separate returns the names of the cluster's gateways that use another store, and of those that don't answer.
// It leaves out dead gateways that others have replaced.
func (s *Store) Separate(ctx context.Context) (names, silent []string) {
	return classify(s.peers(ctx), fleet.Successors(s.fleet.View(nil).Members))
}

// classify is Separate for given peers, and the successors of the dead ones.
func classify(peers []api.ControlGateway, successors map[string]string) (separate, silent []string) {
	for _, g := range peers {
		switch {
		case successors[g.Name] != "":
		case g.Health == api.HealthUnreachable:
			silent = append(silent, g.Name)
		case g.Separate:
			separate = append(separate, g.Name)
		}
	}
	return separate, silent
}

// sharingPeers returns the reachable peers that use the same store.
func (s *Store) sharingPeers(ctx context.Context) []api.ControlGateway {
	return slices.DeleteFunc(s.peers(ctx), func(g api.ControlGateway) bool { return g.Separate || g.Health == api.HealthUnreachable })
}

// positions implements control.Options.Peers.
func (s *Store) positions(ctx context.Context) map[string]control.Position {
	all := map[string]control.Position{}
	for _, g := range s.sharingPeers(ctx) {
		all[g.Name] = g.Position
	}
	return all
}

// seed takes the copy of the peer that knows most, if any peer has one.
func (s *Store) seed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	// A copy at revision 0 has only unlisted entries. It helps only a gateway that has no copy at all.
	hasCopy := s.store.State().Log != ""
	addsNothing := func(g api.ControlGateway) bool { return g.Revision == 0 && (hasCopy || g.Log == "") }
	peers := slices.DeleteFunc(s.sharingPeers(ctx), addsNothing)
	follows := func(g api.ControlGateway) bool { return g.Health == api.HealthOK || g.Health == api.HealthRefusing }
	if i := slices.IndexFunc(peers, follows); i >= 0 {
		log := peers[i].Log // a peer with another log has brought a copy from elsewhere
		peers = slices.DeleteFunc(peers, func(g api.ControlGateway) bool { return g.Log != log })
	}
	if len(peers) == 0 {
		return errors.New("no reachable gateway has a copy")
	}
	best := slices.MaxFunc(peers, func(g, h api.ControlGateway) int {
		return cmp.Or(cmp.Compare(g.Epoch, h.Epoch), cmp.Compare(g.Revision, h.Revision))
	})
	records, err := s.recordsOf(ctx, best.Name, 1)
	if err != nil {
		return err
	}
	if err := s.store.Seed(records); err != nil {
		return err
	}
	s.process.Log.Info("copied the control store from another gateway", "gateway", best.Name, "revision", s.store.State().Revision)
	return nil
}

// recordsOf returns a peer's copy, from the record with that number on.
func (s *Store) recordsOf(ctx context.Context, peer string, from uint64) (records []control.Record, err error) {
	for from != 0 {
		page, err := rpc.Call(ctx, s.fleet, recordsMethod, peer, from)
		if err != nil {
			return nil, err
		}
		records = append(records, page.Records...)
		from = page.Next
	}
	return records, nil
}

// LearnFromPeers takes the changes that a reachable gateway has and this one lacks, without asking the store.
// current reports that this gateway then knows as much as one that can read the store.
func (s *Store) LearnFromPeers(ctx context.Context) (current bool) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	for _, g := range s.sharingPeers(ctx) {
		follows := g.Health == api.HealthOK || g.Health == api.HealthRefusing
		state := s.store.State()
		records := state.Records()
		var from uint64
		switch {
		case len(records) == 0: // seedWhileEmpty chooses the first copy
			return false
		case g.Log == state.Log && g.Revision > state.Revision:
			from = records[len(records)-1].N
		case g.Epoch > state.Epoch && follows:
			from = 1
		default:
			current = current || follows && g.Log == state.Log
			continue
		}
		newer, err := s.recordsOf(ctx, g.Name, from)
		if err == nil && s.store.Learn(newer) == nil {
			current = current || follows
		}
	}
	return current
}

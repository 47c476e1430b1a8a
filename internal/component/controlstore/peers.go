package controlstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"weir/control"
	"weir/internal/api"
)

// Topics that gateways ask each other about.
const (
	statusTopic  = "control.status"  // answered with an api.ControlGateway
	recordsTopic = "control.records" // asked with a record's number, answered with a recordsPage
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
	s.fleet.Handle(statusTopic, func(context.Context, []byte) ([]byte, error) { return json.Marshal(s.Self()) })
	s.fleet.Handle(recordsTopic, func(_ context.Context, body []byte) ([]byte, error) {
		from, err := strconv.ParseUint(string(body), 10, 64)
		if err != nil {
			return nil, err
		}
		return json.Marshal(pageOf(s.store.State().Records(), from))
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
	for _, reply := range s.fleet.AskAll(ctx, statusTopic, nil) {
		var g api.ControlGateway
		if reply.Err == nil {
			reply.Err = json.Unmarshal(reply.Body, &g)
		}
		if reply.Err != nil {
			g = api.ControlGateway{Name: reply.Node, Health: api.HealthUnreachable, Error: reply.Err.Error()}
		}
		g.Separate = reply.Err == nil && (g.Store != s.backend.id() || !s.backend.shared())
		all = append(all, g)
	}
	return all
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
	peers := slices.DeleteFunc(s.sharingPeers(ctx), func(g api.ControlGateway) bool { return g.Revision == 0 })
	if i := slices.IndexFunc(peers, func(g api.ControlGateway) bool { return g.Health == api.HealthOK }); i >= 0 {
		log := peers[i].Log // a peer with another log has brought a copy from elsewhere
		peers = slices.DeleteFunc(peers, func(g api.ControlGateway) bool { return g.Log != log })
	}
	if len(peers) == 0 {
		return errors.New("no reachable gateway has a copy")
	}
	best := slices.MaxFunc(peers, func(g, h api.ControlGateway) int {
		return cmp.Or(cmp.Compare(g.Epoch, h.Epoch), cmp.Compare(g.Revision, h.Revision))
	})
	var records []control.Record
	for from := uint64(1); from != 0; {
		body, err := s.fleet.Ask(ctx, best.Name, recordsTopic, strconv.AppendUint(nil, from, 10))
		if err != nil {
			return err
		}
		var page recordsPage
		if err := json.Unmarshal(body, &page); err != nil {
			return err
		}
		records = append(records, page.Records...)
		from = page.Next
	}
	if err := s.store.Seed(records); err != nil {
		return err
	}
	s.process.Log.Info("took the copy of the control store from another gateway", "gateway", best.Name, "revision", s.store.State().Revision)
	return nil
}

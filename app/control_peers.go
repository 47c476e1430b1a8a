package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"weir/control"
)

// Topics that gateways ask each other about.
const (
	statusTopic  = "control.status"  // answered with a ControlGateway
	recordsTopic = "control.records" // asked with a record's number, answered with a recordsPage
)

const (
	peerPatience = time.Second
	seedPatience = 30 * time.Second
)

// recordsPage is a part of a gateway's copy.
type recordsPage struct {
	Records []control.Record `json:"records"`
	Next    uint64           `json:"next"` // 0 after the last page
}

func (a *app) answerPeers() {
	a.fleet.Handle(statusTopic, func(context.Context, []byte) ([]byte, error) { return json.Marshal(a.self(a.store.Status())) })
	a.fleet.Handle(recordsTopic, func(_ context.Context, body []byte) ([]byte, error) {
		from, err := strconv.ParseUint(string(body), 10, 64)
		if err != nil {
			return nil, err
		}
		return json.Marshal(pageOf(a.store.State().Records(), from))
	})
}

func pageOf(records []control.Record, from uint64) (page recordsPage) {
	size := 0
	for _, r := range records {
		if r.N < from {
			continue
		}
		if size += len(r.Data); size > control.MaxRecord && len(page.Records) > 0 {
			page.Next = r.N
			break
		}
		page.Records = append(page.Records, r)
	}
	return page
}

// peers asks the other gateways of the cluster where they stand.
func (a *app) peers(ctx context.Context) (all []ControlGateway) {
	ctx, cancel := context.WithTimeout(ctx, peerPatience)
	defer cancel()
	for _, reply := range a.fleet.AskAll(ctx, statusTopic, nil) {
		var g ControlGateway
		if reply.Err == nil {
			reply.Err = json.Unmarshal(reply.Body, &g)
		}
		if reply.Err != nil {
			g = ControlGateway{Name: reply.Node, Health: HealthUnreachable, Error: reply.Err.Error()}
		}
		g.Separate = reply.Err == nil && (g.Store != a.backend.id() || !a.backend.shared())
		all = append(all, g)
	}
	return all
}

// witnesses returns the reachable peers that use the same store.
func (a *app) witnesses(ctx context.Context) []ControlGateway {
	return slices.DeleteFunc(a.peers(ctx), func(g ControlGateway) bool { return g.Separate || g.Health == HealthUnreachable })
}

// positions implements control.Options.Peers.
func (a *app) positions(ctx context.Context) map[string]control.Position {
	all := map[string]control.Position{}
	for _, g := range a.witnesses(ctx) {
		all[g.Name] = g.Position
	}
	return all
}

// seed takes the copy of the peer that knows most, if any peer has one.
func (a *app) seed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, seedPatience)
	defer cancel()
	peers := slices.DeleteFunc(a.witnesses(ctx), func(g ControlGateway) bool { return g.Revision == 0 })
	if i := slices.IndexFunc(peers, func(g ControlGateway) bool { return g.Health == HealthOK }); i >= 0 {
		log := peers[i].Log // a peer with another log has brought a copy from elsewhere
		peers = slices.DeleteFunc(peers, func(g ControlGateway) bool { return g.Log != log })
	}
	if len(peers) == 0 {
		return errors.New("no reachable gateway has a copy")
	}
	best := slices.MaxFunc(peers, func(g, h ControlGateway) int {
		return cmp.Or(cmp.Compare(g.Epoch, h.Epoch), cmp.Compare(g.Revision, h.Revision))
	})
	var records []control.Record
	for from := uint64(1); from != 0; {
		body, err := a.fleet.Ask(ctx, best.Name, recordsTopic, strconv.AppendUint(nil, from, 10))
		if err != nil {
			return err
		}
		var page recordsPage
		if err := json.Unmarshal(body, &page); err != nil {
			return err
		}
		records, from = append(records, page.Records...), page.Next
	}
	if err := a.store.Seed(records); err != nil {
		return err
	}
	a.log.Info("took the copy of the control store from another gateway", "gateway", best.Name, "revision", a.store.State().Revision)
	return nil
}

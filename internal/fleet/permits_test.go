package fleet

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/cluster"
	"weir/shaping"
	"weir/shaping/permits"
)

// sharer is a cluster node with nothing but one shared pool.
type sharer struct {
	*permitCarrier
	members *cluster.Cluster
	pool    *permits.Pool
	running sync.WaitGroup
}

func (*sharer) Receive(cluster.Kind, []byte) {}
func (*sharer) State() []byte                { return nil }
func (*sharer) Merge([]byte)                 {}
func (s *sharer) Members(_, _ []uint64)      { s.noteMembers() }

func (s *sharer) peers() (peers []permits.Peer) {
	for _, m := range s.members.Members()[1:] {
		if m.State != cluster.Left {
			peers = append(peers, permits.Peer{Name: m.Name, Lost: m.State == cluster.Dead})
		}
	}
	return peers
}

// joinSharer joins the cluster of seed, which may be nil. It carries no permits before begin.
func joinSharer(t *testing.T, name string, seed *sharer) *sharer {
	s := &sharer{permitCarrier: newPermitCarrier(permits.NewNode(name), slog.New(slog.DiscardHandler))}
	s.pool = s.node.Share("api", shaping.NewGate(shaping.GateConfig{}), nil, permits.Settings{Limit: 30}, mono.Now())
	conf := cluster.Config{Name: name, Bind: "127.0.0.1:0", Streams: s.handler, Handler: func(string) cluster.Handler { return nil }}
	if seed != nil {
		conf.Join = []string{seed.members.Members()[0].Address.String()}
	}
	var err error
	if s.members, err = cluster.Start(t.Context(), conf, s); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.members.Close()
		s.running.Wait()
	})
	return s
}

func (s *sharer) begin(t *testing.T) *sharer {
	s.open(s.peers())
	s.running.Go(func() { s.run(t.Context(), s.members, s.peers) })
	return s
}

// await waits for real sockets. Its deadline only ends a test that has failed.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("still waiting until", what)
		}
	}
}

func awaitCoordinator(t *testing.T, name string, all ...*sharer) {
	t.Helper()
	for _, s := range all {
		await(t, s.node.Name()+" follows "+name, func() bool {
			summary := s.pool.Summary()
			return summary != nil && summary.Coordinator == name && summary.Gateways == len(all) && !summary.Learning
		})
	}
}

func TestPermitsFollowTheFirstGatewayThatServes(t *testing.T) {
	c := joinSharer(t, "c", nil).begin(t)
	b := joinSharer(t, "b", c).begin(t)
	d := joinSharer(t, "d", c).begin(t)
	awaitCoordinator(t, "b", b, c, d)

	a := joinSharer(t, "a", c)
	await(t, "c knows a", func() bool { return len(c.peers()) == 3 })
	if _, err := c.members.Open(t.Context(), "a", permits.Topic); !errors.Is(err, cluster.ErrNoHandler) {
		t.Errorf("a gateway that is still starting answers a stream with %v", err)
	}
	awaitCoordinator(t, "a", a.begin(t), b, c, d)

	a.leave(time.Second)
	awaitCoordinator(t, "b", b, c, d)
	b.members.Close()
	awaitCoordinator(t, "c", c, d)
}

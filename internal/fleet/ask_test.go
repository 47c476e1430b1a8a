package fleet

import (
	"context"
	"errors"
	"testing"

	"weir/internal/cluster"
)

type noReplica struct{ cluster.Replica }

func (noReplica) State() []byte         { return nil }
func (noReplica) Members(_, _ []uint64) {}

func TestAskAll(t *testing.T) {
	var f *Fleet
	var seeds []string
	for _, name := range []string{"new", "other", "self"} {
		f = &Fleet{}
		if name != "other" {
			f.Handle("greet", func(_ context.Context, body []byte) ([]byte, error) { return append(body, name...), nil })
		}
		conf := cluster.Config{Name: name, Bind: "127.0.0.1:0", Join: seeds, Handler: f.handler}
		node, err := cluster.Start(t.Context(), conf, noReplica{})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		f.joined.Store(node)
		seeds = append(seeds, node.Members()[0].Address.String())
	}
	got := f.AskAll(t.Context(), "greet", []byte("hello "))
	if len(got) != 2 || string(got[0].Body) != "hello new" || !errors.Is(got[1].Err, ErrNoHandler) {
		t.Errorf("replies: %+v", got)
	}
	if _, err := f.Ask(t.Context(), "new", "other", nil); !errors.Is(err, ErrNoHandler) {
		t.Errorf("an unknown topic: %v", err)
	}
}

func TestAskWithoutCluster(t *testing.T) {
	for _, f := range []*Fleet{nil, {}} {
		f.Handle("topic", nil)
		if _, err := f.Ask(t.Context(), "b", "topic", nil); !errors.Is(err, cluster.ErrUnreachable) || f.AskAll(t.Context(), "topic", nil) != nil || f.Running() != nil {
			t.Errorf("found peers, or the error is %v", err)
		}
	}
}

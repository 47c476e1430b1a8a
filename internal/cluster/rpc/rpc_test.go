package rpc

import (
	"context"
	"errors"
	"math"
	"testing"
)

var errLost = errors.New("lost")

// network has one working gateway, one that is lost, and one whose response is only partly valid.
type network map[string]func(context.Context, []byte) ([]byte, error)

func (n network) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) { n[topic] = h }

func (n network) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	switch name {
	case "lost":
		return []byte("[1]"), errLost
	case "garbled":
		return []byte(`[1,"x"]`), nil
	}
	return n[topic](ctx, body)
}

func (n network) AskAll(ctx context.Context, topic string, body []byte) (all []RawReply) {
	for _, name := range []string{"well", "lost", "garbled"} {
		reply, err := n.Ask(ctx, name, topic, body)
		all = append(all, RawReply{Node: name, Body: reply, Err: err})
	}
	return all
}

func TestFailuresStayWithTheirGateway(t *testing.T) {
	for _, codec := range []Codec[[]float64]{JSON[[]float64](), Gob[[]float64]()} {
		n := network{}
		m := Method[float64, []float64]{Topic: "t", Request: JSON[float64](), Response: codec}
		Serve(n, m, func(_ context.Context, x float64) ([]float64, error) { return []float64{2 * x}, nil })
		all := CallAll(t.Context(), n, m, 2)
		if len(all) != 3 || all[0].Err != nil || all[0].Value[0] != 4 || !errors.Is(all[1].Err, errLost) {
			t.Fatalf("%+v", all)
		}
		if all[1].Value != nil || all[2].Value != nil || all[2].Err == nil || all[2].Node != "garbled" {
			t.Errorf("a failed reply has a value, or no error: %+v", all)
		}
	}
}

func TestBadRequestsDoNotReachTheHandler(t *testing.T) {
	n := network{}
	m := JSONMethod[float64, int]("t")
	calls := 0
	Serve(n, m, func(context.Context, float64) (int, error) {
		calls++
		return 1, errLost
	})
	if _, err := n["t"](t.Context(), []byte("{")); err == nil {
		t.Error("a damaged request was accepted")
	}
	if _, err := Call(t.Context(), n, m, "well", math.NaN()); err == nil {
		t.Error("Call sent NaN as JSON")
	}
	if all := CallAll(t.Context(), n, m, math.NaN()); len(all) != 1 || all[0].Err == nil {
		t.Errorf("CallAll sent NaN as JSON: %+v", all)
	}
	if got, err := Call(t.Context(), n, m, "well", 1); got != 0 || !errors.Is(err, errLost) || calls != 1 {
		t.Errorf("got %d, %v after %d calls", got, err, calls)
	}
}

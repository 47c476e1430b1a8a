package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"testing"
)

var oldKey, newKey = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)

// callers starts two nodes that answer calls.
func callers(t *testing.T, keys ...[]byte) (a, b *node) {
	t.Parallel()
	handlers := map[string]Handler{
		"echo": func(_ context.Context, body []byte) ([]byte, error) { return body, nil },
		"fail": func(context.Context, []byte) ([]byte, error) { return nil, errors.New("no luck") },
		"huge": func(context.Context, []byte) ([]byte, error) { return make([]byte, MaxCall+1), nil },
	}
	change := func(c *Config) { c.Keys, c.Handler = keys, func(topic string) Handler { return handlers[topic] } }
	a = start(t, "a", change)
	b = start(t, "b", change, a.addr())
	eventually(t, "two members", func() bool { return a.sees("a", "b") && b.sees("a", "b") })
	return a, b
}

func (n *node) echo(t *testing.T, to string, size int) {
	t.Helper()
	body := bytes.Repeat([]byte("x"), size)
	if got, err := n.Ask(t.Context(), to, "echo", body); err != nil || !bytes.Equal(got, body) {
		t.Errorf("%s echoed %d of %d bytes: %v", to, len(got), size, err)
	}
}

func (n *node) setKeys(t *testing.T, keys ...[]byte) {
	t.Helper()
	cfg := *n.config()
	cfg.Keys = keys
	if _, err := n.Update(cfg); err != nil {
		t.Fatal(err)
	}
}

func TestAsk(t *testing.T) {
	a, b := callers(t)
	a.echo(t, "b", 0)
	a.cut(b) // prevents dials, so the connection must be reused
	a.echo(t, "b", maxStream+1)
	a.cut()
	var burst sync.WaitGroup
	for range 2 * maxStreams {
		burst.Go(func() { a.echo(t, "b", 1) })
	}
	burst.Wait()

	moved, _ := a.table.find("b")
	moved.node.Name = "moved" // a node whose address b has taken over
	a.table.put(&moved.node, meta{instance: 1}, true, 0)
	for _, c := range []struct {
		to, topic string
		want      error
	}{{"b", "other", ErrNoHandler}, {"b", "huge", errTooLarge}, {"unknown", "echo", ErrUnreachable}, {"moved", "echo", ErrUnreachable}} {
		if _, err := a.Ask(t.Context(), c.to, c.topic, nil); !errors.Is(err, c.want) {
			t.Errorf("%s at %s: %v, want %v", c.topic, c.to, err, c.want)
		}
	}
	if _, err := a.Ask(t.Context(), "b", "fail", nil); err == nil || err.Error() != "no luck" {
		t.Errorf("the handler's error arrived as %v", err)
	}
}

func TestAskFollowsKeys(t *testing.T) {
	a, b := callers(t, oldKey)
	for _, keys := range [][][]byte{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
		for _, n := range []*node{a, b} {
			n.setKeys(t, keys...)
			a.echo(t, "b", 1)
			b.echo(t, "a", 1)
		}
	}
	b.setKeys(t, oldKey)
	for _, connection := range []string{"an open", "a new"} {
		if _, err := a.Ask(t.Context(), "b", "echo", nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("a removed key on %s connection: %v", connection, err)
		}
	}
}

func TestAskNeedsKeyAndClusterName(t *testing.T) {
	a, _ := callers(t, oldKey)
	for i, stranger := range []*credentials{newCredentials("test", nil), newCredentials("other", [][]byte{oldKey})} {
		stranger.tls.VerifyConnection = nil
		conn, err := tls.Dial("tcp", a.addr(), stranger.tls)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, _ = conn.Write([]byte("\n\n"))
		if _, err := conn.Read(make([]byte, 1)); !errors.As(err, new(*net.OpError)) {
			t.Errorf("stranger %d was not rejected: %v", i, err)
		}
	}
}

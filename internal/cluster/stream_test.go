package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestStream(t *testing.T) {
	t.Parallel()
	greet := func(from string, stream io.ReadWriteCloser) {
		for lines := bufio.NewScanner(stream); lines.Scan(); {
			fmt.Fprintf(stream, "%s said %s\n", from, lines.Text())
		}
	}
	change := func(c *Config) {
		c.Keys = [][]byte{oldKey}
		c.Handler = func(string) Handler { return nil }
		c.Streams = func(topic string) StreamHandler { return map[string]StreamHandler{"greet": greet}[topic] }
	}
	a := start(t, "a", change)
	b := start(t, "b", change, a.addr())
	eventually(t, "two members", func() bool { return a.sees("a", "b") })
	if _, err := a.Open(t.Context(), "b", "unknown"); !errors.Is(err, ErrNoHandler) {
		t.Errorf("an unknown topic gives %v", err)
	}

	opening, cancel := context.WithCancel(t.Context())
	stream, err := a.Open(opening, "b", "greet")
	cancel()
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	say := func(word string) string {
		fmt.Fprintln(stream, word)
		reply, _ := bufio.NewReader(stream).ReadString('\n')
		return reply
	}
	if got := say("hello"); got != "a said hello\n" {
		t.Errorf("got %q", got)
	}
	b.setKeys(t, newKey, oldKey)
	if got := say("again"); got != "a said again\n" {
		t.Errorf("with a second key: got %q", got)
	}
	a.setKeys(t, newKey)
	if got := say("more"); got != "" {
		t.Errorf("after the dialing node removed the key, it still reads %q", got)
	}

	a.setKeys(t, oldKey, newKey)
	if stream, err = a.Open(t.Context(), "b", "greet"); err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	b.setKeys(t, newKey)
	if got := say("more"); got != "" {
		t.Errorf("after the accepting node removed the key, it still answers %q", got)
	}
}

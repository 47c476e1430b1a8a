package overlay

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"weir/internal/config"
	"weir/internal/control"
)

const (
	plain      = ""
	withTenant = "dimensions: [{name: tenant, from: 'header:x-tenant'}]\n"
)

var nodeSecret = []byte("0123456789abcdef")

func file(t *testing.T, text string) *config.Config {
	t.Helper()
	c, err := config.Parse("f.yaml", []byte("listeners: [{name: web, address: '127.0.0.1:0'}]\n"+text), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// node is a gateway that follows a store in memory.
type node struct {
	*Layer
	t     *testing.T
	store *control.Store
}

func start(t *testing.T, text string) *node {
	return (&node{t: t, store: control.Open(control.Options{Log: slog.New(slog.DiscardHandler)})}).peer(text)
}

// peer starts another gateway on the same store.
func (n *node) peer(text string) *node {
	return &node{New(file(n.t, text), n.store.State(), nodeSecret, nil), n.t, n.store}
}

func (n *node) follow() *node {
	n.Layer = n.Follow(n.store.State(), nil)
	return n
}

// write commits values without checking them.
func (n *node) write(action string, values map[string]string) {
	n.t.Helper()
	if _, err := n.store.Change(n.t.Context(), control.Commit{Author: "ops", Action: action}, func(*control.State) (map[string]string, error) { return values, nil }); err != nil {
		n.t.Fatal(err)
	}
	n.follow()
}

func (n *node) do(edit func(*Draft) error) *Plan {
	n.t.Helper()
	p, err := n.follow().Plan(edit)
	if err != nil {
		n.t.Fatal(err)
	}
	n.write("edit", p.Values)
	return p
}

func (n *node) refuses(edit func(*Draft) error, want string) {
	n.t.Helper()
	_, err := n.follow().Plan(edit)
	contains(n.t, err, want)
}

// has checks the policies in force as name=limit, and then the misfits as !key.
func (n *node) has(want string) {
	n.t.Helper()
	var got []string
	for _, p := range n.follow().Conf.Policies {
		got = append(got, fmt.Sprint(p.Name, "=", p.Limit))
	}
	for _, m := range n.Misfits() {
		got = append(got, "!"+m.Key)
	}
	equal(n.t, strings.Join(got, " "), want)
}

func put(name, text string) func(*Draft) error {
	return func(d *Draft) error { return d.Put(Policy, name, []byte(text)) }
}

func remove(name string) func(*Draft) error { return apply(Batch{DeletePolicies: []string{name}}) }

func restore(id uint64) func(*Draft) error { return func(d *Draft) error { return d.Restore(id) } }
func revert(id uint64) func(*Draft) error  { return func(d *Draft) error { return d.Revert(id) } }

// apply knows the endpoint host:1, which resolves to a:1.
func apply(b Batch) func(*Draft) error {
	return func(d *Draft) error {
		return d.Apply(&b, func(_, address string) (string, []string, error) {
			if resolved, ok := map[string][]string{"host:1": {"a:1"}, "a:1": nil}[address]; ok {
				return "host:1", resolved, nil
			}
			return "", nil, errors.New("no such endpoint")
		})
	}
}

func equal(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%.2000s\nlacks %s", fmt.Sprint(got), want)
	}
}

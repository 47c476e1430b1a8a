package postgres

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	const both = "staging, public"
	inPublic := map[string]string{"public": "p"}
	inBoth := map[string]string{"public": "p", "staging": "s"}
	for _, c := range []struct {
		path, usable string
		held         map[string]string
		own, peer    Place
		want         string
	}{
		{path: `"$user", public`, usable: "public", held: inPublic, want: "{public []}"},
		{path: `"$user", public`, usable: "weir public", want: "{weir []}"},
		{path: `"$user", public`, usable: "weir public", held: inPublic, own: Place{ID: "p"}, want: "{public [this gateway keeps"},
		{path: `"$user", public`, usable: "public", held: inPublic, own: Place{ID: "w", Schema: "weir"}, want: "weir, which contained"},
		{path: `pg_catalog,"A""b",public`, usable: `A"b public`, want: `{A"b []}`},
		{path: "Staging,public", usable: "staging public", held: inPublic, want: "{staging []}"},
		{path: both, usable: "staging public", held: inBoth, own: Place{ID: "p"}, want: "{public [this gateway keeps"},
		{path: both, usable: "staging public", held: inBoth, peer: Place{ID: "p"}, want: "{public [this gateway keeps"},
		{path: both, usable: "staging public", held: inBoth, own: Place{ID: "s"}, peer: Place{ID: "p"}, want: "{staging"},
		{path: both, usable: "staging public", held: inBoth, own: Place{ID: "s", Schema: "public"}, want: "{staging"}, // they were moved
		{path: both, usable: "staging public", own: Place{ID: "p", Schema: "public"}, want: "{public"},                // during a restore
		{path: both, usable: "public", held: inPublic, want: "{ []} the first schema in search_path, staging, does not exist"},
		{path: both, usable: "public", held: inPublic, own: Place{ID: "p"}, want: "{public [the first schema in search_path, staging"},
		{path: both, usable: "public", want: "{public [the first schema in search_path, staging"},
		{path: "staging", want: "has no existing, accessible schema"},
	} {
		h := &Home{Peers: func(context.Context) []Place { return []Place{c.peer} }}
		h.Use(c.own)
		l := &Layout{Path: c.path, User: "weir", Usable: strings.Fields(c.usable)}
		if got := fmt.Sprintln(h.Choose(t.Context(), l, c.held)); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestSearchPathOfAConnectionString(t *testing.T) {
	for dsn, want := range map[string]string{
		"postgres://db/weir":                                       "",
		"postgres://db/weir?search_path=a,b":                       "a,b",
		"postgres://db/weir?options=-csearch_path%3Da,b":           "a,b",
		`host=db options='-c jit=off --search-path=a,\\ b -c x=y'`: "a, b",
	} {
		if hosts, err := parse(dsn); err != nil || hosts[0].searchPath() != want {
			t.Errorf("%s: %v, %v", dsn, hosts, err)
		}
	}
}

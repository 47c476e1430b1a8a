package respell

import (
	"fmt"
	"testing"

	"weir/internal/config"
)

func TestFind(t *testing.T) {
	x := New(&config.Config{
		Policies: []config.Policy{
			{Name: "login", When: `path == "/signIn"`},
			{Name: "api", When: `request.path.startsWith('/api/') && path != "/api/getStatus"`},
		},
		Routes: []config.Route{{Name: "wiki", Match: config.Match{ExactSpelling: true}}},
	})
	for path, want := range map[string]string{
		"/signIn":        "[]",
		"/signin":        "[{login /signIn}]",
		"/signIn;a/":     "[{login /signIn}]",
		"/api":           "[]",
		"/signing":       "[]",
		"/api/Users":     "[]",
		"/API/Users":     "[{api /api/users}]",
		"/api/getStatus": "[]",
		"/API/getstatus": "[{api /api/getStatus}]",
	} {
		if _, found := x.Find("site", path); fmt.Sprint(found) != want {
			t.Errorf("%s: got %v, want %s", path, found, want)
		}
		if loose, found := x.Find("wiki", path); loose != path || found != nil {
			t.Errorf("%s with exact_spelling: got %s and %v", path, loose, found)
		}
	}
	if New(&config.Config{Policies: []config.Policy{{When: `tenant == "/a"`}}}) != nil {
		t.Error("policies that ignore the path need no index")
	}
}

func TestPathSpellingsChoosesTheCount(t *testing.T) {
	for _, c := range []struct {
		algorithm, spellings string
		want                 bool
	}{{"quota", "auto", true}, {"quota", "together", true}, {"token_bucket", "auto", true}, {"token_bucket", "apart", false}} {
		p := &config.Policy{Algorithm: c.algorithm, PathSpellings: c.spellings, Dimensions: []string{"path"}}
		if got := CountsLoosely(p); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

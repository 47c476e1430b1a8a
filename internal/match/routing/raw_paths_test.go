package routing

import (
	"slices"
	"testing"
)

func TestJudgeRaw(t *testing.T) {
	routes := []Route{
		toApp("secret", "app", "/files/secret/*", ""),
		toApp("elsewhere", "other", "/files/other/*", ""),
		toApp("keys", "app", "/v1/users/:id/keys", "/users/:id/keys"),
		toApp("files", "app", "/files/*", ""),
		toApp("users", "app", "/users/:id", ""),
	}
	for i := range routes {
		routes[i].IsGuarded = i < 3
		routes[i].RawPath = i >= 3
	}
	routes[2].NewPath = func(path string) []byte { return []byte(path[len("/v1"):]) }
	router, err := Compile(routes, new(head), func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	f := func(sent string, byPool bool, want error, others ...int) {
		t.Helper()
		p, _ := NewRawPath(sent)
		h := &head{path: p.Literal}
		found, err := router.JudgeRaw(h, &routes[router.Table.Match(h)], &p, byPool)
		if err != want || !slices.Equal(found.Others, others) || h.path != p.Literal {
			t.Errorf("%s: routes %v and %v, want %v and %v", sent, found.Others, err, others, want)
		}
	}
	f("/files/a/../b", true, nil)
	f("/files/./secret/a", true, nil, 0)
	f("/files/SECRET%5Ca", true, nil, 0)
	f("/files/./other/a", true, nil)
	f("/files/./other/a", false, nil, 1)
	f("/files/a/../secret/b", true, ErrLeavesRoute)
	f("/files/..%5Cunpublished", true, ErrLeavesRoute)
	f("/users/CORP%5Cuser", true, nil)
	f("/users/a%5Ckeys", true, nil, 2)
	f("/users/a%2FKeys", true, nil, 2)
}

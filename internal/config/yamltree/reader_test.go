package yamltree

import (
	"fmt"
	"strings"
	"testing"
)

func TestProblemsHaveTheirPlaces(t *testing.T) {
	for text, want := range map[string]string{
		"":                    "{{1 1} it is empty}",
		"a: 1\n---\nb: 2":     "{{2 1} a second document starts here, but the text holds one: ",
		"a:\n\tb: 1":          "{{2 1} tabs are not allowed",
		"a: 1\nb: \x01":       "{{2 4} the control character U+0001",
		"{\"a\": 1,\n\"b\" 2": "{{2 5} invalid JSON",
		"a: &x [*x]":          "{{1 8} the alias *x is used inside its own anchor",
	} {
		var r Reader
		root := r.Tree([]byte(text), Advice{IfEmpty: "it is empty", HoldsOne: "text holds one"})
		if root != nil || len(r.Problems) != 1 || !strings.HasPrefix(fmt.Sprint(r.Problems[0]), want) {
			t.Errorf("%q: got %v, want %s", text, r.Problems, want)
		}
	}
}

func TestLocate(t *testing.T) {
	root := new(Reader).Tree([]byte("\ufeffx: &x {pool: p}\r\nroutes:\r\n- {<<: *x, name: a, auth: }\r\n"), Advice{})
	for path, want := range map[string]string{
		"routes[0].name":   "{3 18} true",
		"routes[0].pool":   "{1 14} true",
		"routes[0].auth":   "{3 27} false",
		"routes[0].absent": "{3 3} false",
		"routes[1]":        "{3 1} false",
	} {
		n, given := Locate(root, path)
		if got := fmt.Sprint(PlaceOf(n), given); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestDocumentsOmitsEmptyOnes(t *testing.T) {
	var r Reader
	if got := r.Documents([]byte("a: 1\n---\n---\nb: 2\n")); len(got) != 2 || r.Problems != nil {
		t.Errorf("got %d documents, and the problems %v", len(got), r.Problems)
	}
}

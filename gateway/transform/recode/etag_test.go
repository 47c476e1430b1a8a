package recode

import "testing"

func TestChangedTag(t *testing.T) {
	f := func(tag, held, want string) {
		t.Helper()
		if got, ok := appendChangedTag([]byte("x"), tag, held); string(got) != "x"+want || ok != (want != "") {
			t.Errorf("%s for a client that holds %q: got %s, %v, want x%s", tag, held, got, ok, want)
		}
	}
	f(`"a"`, "", `W/"a~weir"`)
	f(`""`, "", `W/"~weir"`)
	f(`W/"a"`, "", `W/"a"`)
	f(`"a"`, `"b", W/"a~weir"`, `W/"a~weir"`)
	f(`"a"`, `W/"b", "a"`, `"a"`)
	f(`"a"`, `W/"a"`, `W/"a"`)
	f(`"a"`, `*`, `W/"a~weir"`)
	for _, malformed := range []string{``, `a`, `"`, `"a`, `a"`, `w/"a"`, `W/`, `W/W/"a"`, `"a"b"`, `"a" `} {
		f(malformed, "", "")
	}
}

func TestRestoreTags(t *testing.T) {
	f := func(name, sent, want string) {
		t.Helper()
		h := parse(t, "1.1", name+": "+sent+"\r\n"+name+": "+sent+"\r\n").Head
		RestoreTags(h)
		if got := joined(h, name); got != want+", "+want {
			t.Errorf("%s: %s, twice: got %s, want %s twice", name, sent, got, want)
		}
	}
	f("if-match", `W/"7~weir"`, `"7"`)
	f("if-match", `"7~weir"`, `"7"`)
	f("if-match", `W/"7"`, `W/"7"`)
	f("if-match", `*`, `*`)
	f("if-none-match", `"a",W/"b,$1~weir" , W/"c", W/"d~weir"`, `"a","b,$1" , W/"c", "d"`)
	f("if", `(<urn:lock> [W/"7~weir"])`, `(<urn:lock> ["7"])`)
	f("if-range", `W/"7~weir"`, `W/"7~weir"`)
}

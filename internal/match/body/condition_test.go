package body

import (
	"errors"
	"strings"
	"testing"
)

func TestCondition(t *testing.T) {
	p, err := Compile([]Op{
		{Kind: Set, Path: "a", JSON: "1"},
		{Kind: Set, Path: "options.usage", JSON: "true", If: "x.stream"},
		{Kind: Remove, Path: "b"},
	}, 1000)
	if err != nil {
		t.Fatal(err)
	}
	f := func(x string, holds bool) {
		t.Helper()
		want := `{"x":` + x + `,"a":1}`
		if holds {
			want = `{"x":` + x + `,"a":1,"options":{"usage":true}}`
		}
		src := `{"b":2,"x":` + x + `}`
		if got, err := p.Apply(nil, []byte(src), nil, nil); string(got) != want {
			t.Errorf("%s: %s, %v, want %s", src, got, err, want)
		}
	}
	f(`{"stream": true}`, true)
	f(`{"stream":"true"}`, true)
	f(`{"\u0053tream":1}`, true)
	f(`{"stream":false,"stream":true,"stream":null}`, true)
	f(`{"stream":false}`, false)
	f(`{"stream":null}`, false)
	f(`{"y":{"stream":true}}`, false)
	f(`[{"stream":true}]`, false)
	f(`{}`, false)

	alone, _ := Compile([]Op{{Kind: Set, Path: "a", JSON: "1", If: "stream"}}, 1000)
	const valid = `{"x":[1],"stream":true}`
	for n := range len(valid) {
		if _, err := alone.Apply(nil, []byte(valid[:n]), nil, nil); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", valid[:n], err)
		}
	}
	for _, path := range []string{"a[0]", "a..b"} {
		if _, err := Compile([]Op{{Kind: Set, Path: "a", JSON: "1", If: path}}, 1000); err == nil || !strings.Contains(err.Error(), "if: ") {
			t.Errorf("if: %s: %v", path, err)
		}
	}
}

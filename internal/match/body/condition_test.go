package body

import (
	"errors"
	"strings"
	"testing"

	"weir/internal/match/jsondoc"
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

func TestParsedDocumentGivesTheSameBytes(t *testing.T) {
	p, err := Compile([]Op{
		{Kind: Set, Path: "options.usage", JSON: "true", If: "stream"},
		{Kind: Remove, Path: "list[0]", If: "trim"},
	}, 1000)
	if err != nil {
		t.Fatal(err)
	}
	many := strings.Repeat(`"n":[1],`, 30)
	for src, wantSkip := range map[string]bool{
		` {"list":[1,{"stream":true}],"stream":false} `:             true,
		`{` + many + `"stream":null}`:                               true,
		`{` + many + `"stream":true}`:                               false,
		` {"list":[1,2],"stream":false,"\u0053tream":1}`:            false,
		`{"stream":true,"options":{"a":[]},"list":[[],2],"trim":1}`: false,
		`{"long":"` + strings.Repeat("x", 1000) + `"}`:              false,
	} {
		text := []byte(src)
		var parsed, other jsondoc.Document
		if err := errors.Join(parsed.Parse(text), other.Parse([]byte(`{"a":1}`))); err != nil {
			t.Fatal(err)
		}
		want, wantErr := p.Apply(nil, text, nil, nil)
		for _, doc := range []*jsondoc.Document{&parsed, &other, {}} {
			if got, err := p.ApplyParsed(nil, text, doc, nil, nil); string(got) != string(want) || err != wantErr {
				t.Errorf("%s with the index of %s: got %s, %v; want %s, %v", src, doc.Root(), got, err, want, wantErr)
			}
			if skips := p.Skips(text, doc); skips != (wantSkip && doc == &parsed) {
				t.Errorf("%s with the index of %s: Skips is %v", src, doc.Root(), skips)
			}
		}
	}
}

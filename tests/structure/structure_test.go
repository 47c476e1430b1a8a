package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

func TestLargestRing(t *testing.T) {
	for want, sources := range map[string][]string{
		"[]":      {"func a() { a(); b() }", "func b() {}"},
		"[a b c]": {"type T int; func a() { b() }", "func b() { T(0).c() }", "func (T) c() {}", "func d() { a(); e() }", "func e() { d() }"},
	} {
		fset := token.NewFileSet()
		var files []*ast.File
		for i, source := range sources {
			file, err := parser.ParseFile(fset, fmt.Sprintf("%c.go", 'a'+i), "package p;"+source, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		if got, err := largestRing(fset, files, nil); fmt.Sprint(got) != want || err != nil {
			t.Errorf("got %v, %v, want %s", got, err, want)
		}
	}
}

func TestEnteredFiles(t *testing.T) {
	got := enteredFiles(`mode: atomic
weir/main.go:1.1,2.2 1 5000
weir/gateway/compile.go:1.1,2.2 1 3
weir/gateway/pool/visit.go:1.1,2.2 1 5000
weir/gateway/pool/visit.go:3.1,4.2 1 10000
`)
	if fmt.Sprint(got) != "[pool/visit]" {
		t.Error(got)
	}
}

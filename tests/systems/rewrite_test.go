package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWithoutCode(t *testing.T) {
	const kept = "package p\nfunc init() {}\nfunc G[T any]() {}\nfunc (*L[T]) M() {}\nfunc (*T) G[U any]() {}\nfunc asm()\n"
	path := filepath.Join(t.TempDir(), "p.go")
	if err := os.WriteFile(path, []byte(kept+"func F(n int) int { return n }\nfunc (t *T) M() {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := kept + "func F(n int) int ; func _(n int) int { return n }\nfunc (t *T) M() ; func (t *T) _() {}\n"
	if got, err := withoutCode(path); err != nil || string(got) != want {
		t.Errorf("got %v:\n%s\nwant:\n%s", err, got, want)
	}
}

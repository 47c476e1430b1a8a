package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWithSecrets(t *testing.T) {
	dir := t.TempDir()
	save := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("shared", "first-0123456789abcdef\n")
	save("redis", "sesame \n")
	save("weir.yaml", `listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
admin: {tokens: [{name: ops, role: admin, token: "file:shared"}]}
redis: {addresses: ["127.0.0.1:6379"], password: "file:redis"}
usage: {hash_key: "file:shared"}
`)
	t.Setenv("WEIR_NODE_NAME", "overridden")
	c, err := Source{Name: filepath.Join(dir, "weir.yaml")}.Load()
	if err != nil {
		t.Fatal(err)
	}
	files := c.SecretFiles()
	if len(files) != 2 || files[0].Key != "admin.tokens[0].token" || strings.Contains(fmt.Sprintf("%+v", files), "sesame") {
		t.Fatalf("%+v", files)
	}
	if _, changed, err := files[0].Reread(); changed || err != nil {
		t.Errorf("an untouched file: changed %v, %v", changed, err)
	}

	save("weir.yaml", "broken: [")
	save("redis", "")
	rotate := func(token string) (*Config, error) {
		t.Helper()
		save("shared", token)
		f, changed, err := files[0].Reread()
		if !changed || err != nil {
			t.Fatalf("changed %v, %v", changed, err)
		}
		return c.WithSecrets(f)
	}
	next, err := rotate("second-0123456789abcdef\n")
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join([]string{string(next.Admin.Tokens[0].Token), string(next.Usage.HashKey), string(next.Redis.Password),
		string(next.SavedRedisPassword()), next.Node.Name}, "|")
	if want := "second-0123456789abcdef|first-0123456789abcdef|sesame|sesame |overridden"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for token, want := range map[string]string{" \n": "is empty", "hunter2": "admin.tokens[0].token"} {
		if _, err := rotate(token); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", token, err)
		}
	}
}

package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckTextReadsNothing(t *testing.T) {
	dir := t.TempDir()
	private := filepath.Join(dir, "private.yaml")
	if err := os.WriteFile(private, []byte("hunter2: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("PRIVATE", "hunter2")
	const listener = `listeners: [{name: web, address: ":8000"}]` + "\n"
	for text, want := range map[string]string{
		`include: ` + private:                       "cannot read other files",
		`trusted_proxies: ["file:private.yaml"]`:    "cannot read other files",
		`trusted_proxies: ["file:` + private + `"]`: "",
		`jwt: {audience: api, jwks_file: ` + private + `, secret: "file:` + private + `"}`: "",
		`routes: [{name: a, respond: {status: 200, file: ` + private + `}}]`:               "",
		`node: {zone: "${PRIVATE}"}`:                   "the variable ${PRIVATE} is not set",
		`node: {zone: "${ZONE}", name: "$${PRIVATE}"}`: "",
		`routes: [{name: a, pool: b}]`:                 "routes[0].pool",
	} {
		got := CheckText([]byte(listener+text), map[string]string{"ZONE": "a"}).Error()
		if !strings.Contains(got, want) || (want == "") != (got == "") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

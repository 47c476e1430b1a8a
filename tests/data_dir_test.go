package tests

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const keysOnlyConfig = `
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 2, window: month}]
customers: [{name: acme, keys: [{sha256: "@hash"}]}]
`

const keysOnlyKey = "example-key-0123456789abcdef"

func startKeysOnly(t *testing.T) *weir {
	t.Helper()
	w := startWeir(t, keysOnlyConfig, map[string]string{"hash": keyHashOf(keysOnlyKey)})
	w.keyGets(t, 200, keysOnlyKey, keysOnlyKey)
	return w
}

func TestStartFromAnotherDirectoryKeepsTheData(t *testing.T) {
	w := startKeysOnly(t)
	w.stop()
	w.dir = t.TempDir()
	w.again().keyGets(t, 429, keysOnlyKey)
}

func TestDataLeftInTheWorkingDirectoryIsRefused(t *testing.T) {
	w := startKeysOnly(t)
	w.stop()
	w.config = filepath.Join(t.TempDir(), "config.yaml")
	w.writeConfig(keysOnlyConfig)
	line := `data_dir: "` + filepath.Join(w.dir, "data") + `"`
	term := terminal{t, w.dir, w.in}
	term.run("weir validate -c "+w.config, 1, line)
	term.run("weir run -c "+w.config, 1, line)
	if _, err := os.Stat(filepath.Join(filepath.Dir(w.config), "data")); err == nil {
		t.Error("the refused start has created the new directory")
	}
	w.writeConfig(keysOnlyConfig + "node: {" + line + "}\n")
	w.again().keyGets(t, 429, keysOnlyKey)
}

func TestDataDirThatCannotBeCreatedNamesTheCure(t *testing.T) {
	w := startKeysOnly(t)
	w.stop()
	data := filepath.Join(w.dir, "data")
	// Unlike permissions, a dangling link stops root too.
	if err := errors.Join(os.RemoveAll(data), os.Symlink("missing", data)); err != nil {
		t.Fatal(err)
	}
	terminal{t, w.dir, w.in}.run("weir run -c "+w.config, 1, "set node.data_dir to the absolute path")
}

func TestUsageIsRecordedByCustomerByDefault(t *testing.T) {
	w := startKeysOnly(t)
	w.stop()
	if got := w.again().output(t, "usage"); !strings.Contains(got, "acme") {
		t.Errorf("the report doesn't name acme:\n%s", got)
	}
}

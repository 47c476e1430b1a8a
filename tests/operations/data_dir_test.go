package operations

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/tests/harness"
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

func startKeysOnly(t *testing.T) *harness.Weir {
	t.Helper()
	w := harness.Start(t, keysOnlyConfig, map[string]string{"hash": harness.KeyHashOf(keysOnlyKey)})
	w.KeyGets(t, 200, keysOnlyKey, keysOnlyKey)
	return w
}

func TestStartFromAnotherDirectoryKeepsTheData(t *testing.T) {
	w := startKeysOnly(t)
	w.Stop()
	w.Dir = t.TempDir()
	w.Again().KeyGets(t, 429, keysOnlyKey)
}

func TestDataLeftInTheWorkingDirectoryIsRefused(t *testing.T) {
	w := startKeysOnly(t)
	w.Stop()
	w.Config = filepath.Join(t.TempDir(), "config.yaml")
	w.WriteConfig(keysOnlyConfig)
	line := `data_dir: "` + filepath.Join(w.Dir, "data") + `"`
	term := harness.Terminal{T: t, Dir: w.Dir, In: w.In}
	term.Run("weir validate -c "+w.Config, 1, line)
	term.Run("weir run -c "+w.Config, 1, line)
	if _, err := os.Stat(filepath.Join(filepath.Dir(w.Config), "data")); err == nil {
		t.Error("the refused start has created the new directory")
	}
	w.WriteConfig(keysOnlyConfig + "node: {" + line + "}\n")
	w.Again().KeyGets(t, 429, keysOnlyKey)
}

func TestDataDirThatCannotBeCreatedNamesTheCure(t *testing.T) {
	w := startKeysOnly(t)
	w.Stop()
	data := filepath.Join(w.Dir, "data")
	// Unlike permissions, a dangling link stops root too.
	if err := errors.Join(os.RemoveAll(data), os.Symlink("missing", data)); err != nil {
		t.Fatal(err)
	}
	harness.Terminal{T: t, Dir: w.Dir, In: w.In}.Run("weir run -c "+w.Config, 1, "set node.data_dir to the absolute path")
}

func TestUsageIsRecordedByCustomerByDefault(t *testing.T) {
	w := startKeysOnly(t)
	w.Stop()
	if got := w.Again().Output(t, "usage"); !strings.Contains(got, "acme") {
		t.Errorf("the report doesn't name acme:\n%s", got)
	}
}

package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"weir/tests/harness"
)

func TestAdminAddressFromTheEnvironment(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, `
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: of-gateway, respond: {}}]
`, nil)
	dir := t.TempDir()
	const file = "listeners: [{name: web, address: \"127.0.0.1:8000\"}]\nroutes: [{name: of-file, respond: {}}]\n"
	harness.NoError(t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(file), 0o600))
	f := func(variable, want string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), harness.Bin, args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "WEIR_ADMIN="+variable)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%v: %v: %s", args, err, out)
		}
		harness.Seen{T: t, Text: string(out)}.Has(want)
	}
	admin := w.AdminURL("")
	f(admin, "ready", "status")
	f(admin, "of-gateway", "explain", "GET", "/")
	f(admin, "of-gateway", "config")
	f(admin, "of-file", "explain", "-c", "config.yaml", "GET", "/")
	f(admin, "of-file", "explain", "--node.name", "other", "GET", "/")
	f(admin, "of-file", "config", "config.yaml")
	f(admin, "of-file", "config", "--node.name", "other")
	f("", "of-file", "explain", "GET", "/")
	f("http://"+harness.FreeAddr(t), "of-gateway", "explain", "--admin", admin, "GET", "/")
}

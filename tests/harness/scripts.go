package harness

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/files/filelock"
	"weir/tests/servers"
)

// StartNodeApp runs app.js in a folder of testdata with these variables, and returns its address.
func StartNodeApp(t *testing.T, folder string, variables []string) string {
	t.Helper()
	InstallNodeApp(t, folder)
	return StartScript(t, variables, "node", "testdata/"+folder+"/app.js")
}

func InstallNodeApp(t *testing.T, folder string) {
	t.Helper()
	need.Program(t, "node")
	need.Program(t, "npm")
	// The lock keeps a test in any process from taking a half-filled node_modules for a complete one.
	lock, err := os.Open(filepath.Join("testdata", folder, "package-lock.json"))
	NoError(t, err)
	NoError(t, filelock.Lock(lock))
	defer func() { NoError(t, lock.Close()) }()
	if out, err := exec.Command("make", "-s", "-C", "..", "tests/testdata/"+folder+"/node_modules").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// StartScript runs a script that listens on the port in its argument, and returns its address.
func StartScript(t *testing.T, variables []string, interpreter, script string) string {
	t.Helper()
	address := FreeAddr(t)
	_, port, _ := net.SplitHostPort(address)
	app := exec.Command(interpreter, script, port)
	app.Env = append(os.Environ(), variables...)
	app.Stderr = t.Output()
	app.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	NoError(t, app.Start())
	t.Cleanup(func() {
		_ = app.Process.Kill()
		_ = app.Wait()
	})
	Eventually(t, time.Minute, "the application listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}

func StartWSGI(t *testing.T, file string, workers int) *servers.Gunicorn {
	application, err := os.ReadFile(filepath.Join("testdata", "wsgi", file))
	NoError(t, err)
	return servers.StartWSGI(t, application, workers, false)
}

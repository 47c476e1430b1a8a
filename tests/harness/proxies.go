package harness

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

// StartNginx runs nginx with http{} holding block, in which @name is replaced as in a weir config, and returns when addr
// takes connections. It ends with the test.
func StartNginx(t testing.TB, addr, block string) {
	t.Helper()
	bin := need.Program(t, "nginx")
	dir := t.TempDir()
	conf := `
daemon off; master_process off; worker_rlimit_nofile 20000; pid nginx.pid; error_log stderr error;
events { worker_connections 10000; }
http {
  access_log off; client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
  client_max_body_size 0; keepalive_requests 1000000;
` + block + "\n}\n"
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(conf), 0o644); err != nil {
		t.Fatal(err)
	}
	var log LockedBuffer
	cmd := exec.Command(bin, "-p", dir, "-c", path, "-e", "stderr")
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill() // Without a master process, nginx can miss a SIGTERM that arrives just before it sleeps.
		cmd.Wait()
		if t.Failed() {
			t.Logf("nginx's output:\n%s", log.String())
		}
	})
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
			return
		}
		if time.Now().After(end) {
			t.Fatalf("nginx does not listen on %s\n%s", addr, log.String())
		}
	}
}

// StartHAProxy returns when HAProxy listens on addr. It ends with the test, or earlier with stop.
func StartHAProxy(t *testing.T, addr, config string) (stop func()) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	NoError(t, os.WriteFile(path, []byte(config), 0o600))
	cmd := exec.Command(need.Program(t, "haproxy"), "-db", "-f", path)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; `make deps` installs what the benchmarks need", err)
	}
	stop = sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	t.Cleanup(stop)
	Eventually(t, 10*time.Second, "HAProxy listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return stop
}

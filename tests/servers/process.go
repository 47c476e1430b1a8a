// Package servers runs real databases and brokers for tests, on loopback. They end with the test.
// Starting one skips the test under -short. Package need decides what happens if one is not installed.
package servers

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

// process is a server that can be killed and started again, with the same address and data.
type process struct {
	Addr string // host:port for clients

	t      testing.TB
	dir    string
	user   *syscall.Credential // nil for the test's own
	args   []string
	quit   syscall.Signal // signal that ends the server at once
	cmd    *exec.Cmd
	ended  chan struct{}
	output bytes.Buffer // may be read once ended is closed
}

func newProcess(t testing.TB) *process {
	if testing.Short() {
		t.Skip("needs a real server")
	}
	dir, err := os.MkdirTemp("", "weir-server-") // another user cannot enter t.TempDir
	must(t, err)
	p := &process{Addr: freeAddr(t), t: t, dir: dir}
	p.quit = syscall.SIGQUIT // as fast as SIGKILL, but PostgreSQL frees its shared memory
	t.Cleanup(func() {
		if t.Failed() {
			p.Kill()
			t.Logf("the server at %s last wrote:\n%s", p.Addr, p.output.Bytes()[max(0, p.output.Len()-1500):])
		}
		p.end(p.quit)
		must(t, os.RemoveAll(dir))
	})
	return p
}

func (p *process) data() string { return filepath.Join(p.dir, "data") }

func (p *process) command(args ...string) *exec.Cmd {
	cmd := exec.Command(need.Program(p.t, args[0]), args[1:]...)
	cmd.Dir, cmd.Env = p.dir, []string{"LC_ALL=C"} // the developer's PG* and ETCD* variables must not apply
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user, Pdeathsig: p.quit}
	return cmd
}

// run returns the output of a command that must succeed.
func (p *process) run(args ...string) string {
	p.t.Helper()
	out, err := p.command(args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(bytes.TrimSpace(out))
}

func (p *process) launch() {
	cmd, ended := p.command(p.args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = &p.output, &p.output // so Wait also waits for the server's children
	must(p.t, cmd.Start())
	p.cmd, p.ended = cmd, ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
}

func (p *process) await(ready func() bool) {
	for timeout := time.After(time.Minute); !ready(); {
		select {
		case <-p.ended:
			p.t.Fatalf("%s ended while starting", p.args[0])
		case <-timeout:
			p.t.Fatalf("%s is not ready after a minute", p.args[0])
		case <-time.After(25 * time.Millisecond):
		}
	}
}

func (p *process) listens() bool {
	conn, err := net.Dial("tcp", p.Addr)
	return err == nil && conn.Close() == nil
}

// Kill ends the server as kill -9 does, and waits until it is gone.
func (p *process) Kill() { p.end(syscall.SIGKILL) }

// end sends a signal and waits until the server is gone. A server that misses the signal is killed.
func (p *process) end(signal syscall.Signal) {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Signal(signal)
	select {
	case <-p.ended:
	case <-time.After(30 * time.Second):
		p.t.Logf("killing %s, which still runs 30 s after the signal %q", p.args[0], signal)
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
}

// freeAddr avoids the ports of outgoing connections and of the black-box tests, so the port stays free during a restart.
func freeAddr(t testing.TB) string {
	defer need.BlockForks()()
	l := Listen(t, 2500, 5000)
	must(t, l.Close())
	return l.Addr().String()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

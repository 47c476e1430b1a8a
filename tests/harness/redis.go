package harness

import (
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

// RedisServer is a redis-server of the test's own, without persistence.
type RedisServer struct {
	T    testing.TB
	Addr string
	Args []string
	Cmd  *exec.Cmd
}

func StartRedis(t testing.TB) *RedisServer {
	t.Helper()
	need.Program(t, "redis-server")
	r := &RedisServer{T: t, Addr: FreeAddr(t)}
	r.Start()
	t.Cleanup(r.Kill)
	return r
}

func (r *RedisServer) Start() {
	r.T.Helper()
	_, port, _ := net.SplitHostPort(r.Addr)
	r.Cmd = exec.Command("redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", r.T.TempDir())
	r.Cmd.Args = append(r.Cmd.Args, r.Args...)
	r.Cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	NoError(r.T, r.Cmd.Start())
	Eventually(r.T, 10*time.Second, "redis-server", func() bool {
		c, err := net.Dial("tcp", r.Addr)
		if err == nil {
			c.Close()
		}
		return err == nil
	})
}

func (r *RedisServer) Kill() {
	if r.Cmd != nil {
		r.Cmd.Process.Kill()
		r.Cmd.Wait()
		r.Cmd = nil
	}
}

func StrictConfig(policies string) string {
	return Base + `
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}]
routes: [{name: all, respond: {status: 200, body: ok}}]
redis: {addresses: ["@redis"], timeout: 500ms}
policies: [` + policies + `]
`
}

func StartStrict(t *testing.T, r *RedisServer, policies string) *Weir {
	t.Helper()
	return StartWithRedis(t, r, StrictConfig(policies))
}

func StartWithRedis(t *testing.T, r *RedisServer, config string) *Weir {
	t.Helper()
	w := Start(t, config, map[string]string{"redis": r.Addr})
	Eventually(t, 10*time.Second, "the store's state", func() bool { return strings.Contains(w.Metrics(), "weir_redis_up 1") })
	return w
}

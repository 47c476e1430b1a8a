package servers

import (
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"
)

// Redis is a server without persistence.
type Redis struct{ *process }

// StartRedis starts a server, which ends with the test.
func StartRedis(t testing.TB) *Redis {
	p := newProcess(t)
	_, port, _ := net.SplitHostPort(p.Addr)
	p.args = []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", p.dir}
	p.launch()
	p.await(p.listens)
	return &Redis{p}
}

// Pause stops the server for a while, and returns when it runs again.
func (r *Redis) Pause(d time.Duration) {
	must(r.t, r.cmd.Process.Signal(syscall.SIGSTOP))
	<-time.After(d)
	must(r.t, r.cmd.Process.Signal(syscall.SIGCONT))
}

const balancerConfig = `
global
  maxconn 4000
  nbthread 1
listen web
  bind %s
  mode tcp
  balance roundrobin
  timeout connect 1s
  timeout client 10m
  timeout server 10m
  retries 5
  option redispatch 1
  option httpchk GET /readyz
`

// StartBalancer starts HAProxy as a TCP balancer, and returns its address. checkAt has the admin address of each listener.
func StartBalancer(t testing.TB, checkAt map[string]string) string {
	p := newProcess(t)
	p.quit = syscall.SIGKILL // HAProxy survives SIGQUIT.
	config := fmt.Sprintf(balancerConfig, p.Addr)
	for web, admin := range checkAt {
		_, port, _ := net.SplitHostPort(admin)
		config += fmt.Sprintf("  server %[1]s %[2]s check port %[1]s inter 1s fall 2 rise 1\n", port, web)
	}
	p.write("haproxy.cfg", config)
	p.args = []string{"haproxy", "-db", "-f", p.dir + "/haproxy.cfg"}
	p.launch()
	p.await(p.listens)
	return p.Addr
}

const nginxConfig = `
daemon off;
master_process off;
pid nginx.pid;
events { worker_connections 8000; }
http {
  access_log off;
  client_body_temp_path body;
  proxy_temp_path proxy;
  fastcgi_temp_path fastcgi;
  uwsgi_temp_path uwsgi;
  scgi_temp_path scgi;
  %s
  server { listen %s; listen %s http2; %s }
}
`

// StartNginx starts nginx with directives for its http and server blocks. It returns an address for each protocol.
func StartNginx(t testing.TB, http, server string) (http1, http2 string) {
	p := newProcess(t)
	p.quit = syscall.SIGKILL // After SIGQUIT, nginx waits for its clients.
	http2 = freeAddr(t)
	p.write("nginx.conf", fmt.Sprintf(nginxConfig, http, p.Addr, http2, server))
	p.args = []string{"nginx", "-p", p.dir, "-e", "stderr", "-c", "nginx.conf"}
	p.launch()
	p.await(p.listens)
	return p.Addr, http2
}

package main

import (
	"bytes"
	"context"
	"embed"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
	"time"
)

//go:embed templates
var templates embed.FS

// requestPath and requestHeaders are the one request of the benchmark. All gateways get the same.
const requestPath = "/v1/orders/17"

const usualKey = "k-3f9a1c77e2"

var requestHeaders = []struct{ name, value string }{
	{"Host", "api.example.com"},
	{"x-api-key", usualKey},
	{"x-user-id", "12345"},
	{"x-tenant", "acme"},
}

// settings is what the configuration templates are filled with.
type settings struct {
	Dir         string  // of logs and temporary files
	Listen      int     // port of the gateway
	Admin       int     // port of the gateway's admin API
	Upstream    int     // port of the upstream
	Refuse      bool    // the limit refuses nearly everything
	Extra       []int   // numbers of routes that no request takes
	Others      []other // policies that never apply
	HTTP2       bool    // clients speak it: by prior knowledge, with TLS by ALPN
	TLS         bool    // the certificate is Dir/cert.pem, its key Dir/key.pem, both together Dir/both.pem
	GRPC        bool    // the upstream speaks gRPC over HTTP/2 in clear
	Cache       bool    // answers may be cached, and are
	NoBooks     bool    // usage is not counted
	NoRecording bool    // traffic is not kept for what-ifs
	Kafka       string  // a broker for events; with it, books by tenant are kept on disk
	OTLP        string  // a collector for 1 % of the traces

	// For bench edge, which has templates of its own.
	Edge       bool
	Engine     string // of weir's listener
	HTTP3      bool   // weir's listener has it
	Bare       bool   // nginx adds no headers
	JSON       bool   // weir's limit also counts by a member of the body
	Key        bool   // weir checks the API key, and takes a shared quota from its customer's plan
	Sliding    bool   // whether a sliding window replaces that quota
	Member     member // weir's place in its cluster, with Key
	Shared     bool   // weir is a cluster of one, whose tenants share the pool's time
	Log        bool   // every request is logged
	Bytes      int    // of the upstream's responses; 0: a short one
	Crowd      bool   // so many clients connect at once that nginx must accept more than one in each pass of its event loop
	SmallPages bool   // weir uses no huge pages
	Threads    int    // of the gateway; 0: one
	Keys       int    // number of API keys, with Key; 0: apiKeys

	Cost costSettings // for bench costs, which has templates of its own

	// For bench cores, which uses the same templates.
	Fleet       bool // weir has the README's settings for three hosts
	LoadThreads int  // of the upstream; 0: one
}

// other is a policy that never applies: it belongs to an extra route, or to a tenant that no request is of.
type other struct {
	N, Route int
	ByValue  bool
}

// leg is one gateway under test.
type leg struct {
	name    string
	address string
	admin   string  // of weir
	server  *server // nil: the load goes straight to the upstream
	peers   []*leg  // the other gateways of its cluster
}

// cpu returns the CPU time that a gateway and its peers have used.
func (l *leg) cpu() (sum time.Duration, err error) {
	for _, each := range append([]*leg{l}, l.peers...) {
		used, err := readCPU(each.server.pid())
		if err != nil {
			return 0, err
		}
		sum += used.Total
	}
	return sum, nil
}

// rig starts and holds everything that runs during one scenario.
type rig struct {
	opt      *options
	dir      string
	upstream int
	servers  []*server
}

// newRig makes a scratch directory and starts the upstream, as set has it. If it succeeds, the caller closes the rig.
func newRig(ctx context.Context, opt *options, set settings) (_ *rig, err error) {
	dir, err := os.MkdirTemp("", "weir-bench-")
	if err != nil {
		return nil, err
	}
	r := &rig{opt: opt, dir: dir}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if r.upstream, err = freePort(); err != nil {
		return nil, err
	}
	if set.TLS {
		if err := writeCertificate(dir); err != nil {
			return nil, err
		}
	}
	if set.GRPC {
		self, err := os.Executable()
		if err == nil {
			_, err = r.start(ctx, "upstream", opt.loadCore, r.upstream, nil, self, "unary", "-targets", local(r.upstream))
		}
		return r, err
	}
	set.Bytes = set.bodyBytes()
	if set.Bytes > 0 {
		if err := os.WriteFile(filepath.Join(dir, "large.json"), bytes.Repeat([]byte("0123456789abcdef"), set.Bytes/16), 0o644); err != nil {
			return nil, err
		}
	}
	set.Dir, set.Upstream = dir, r.upstream
	file, err := r.write("upstream.conf", "upstream.conf", set)
	if err != nil {
		return nil, err
	}
	_, err = r.start(ctx, "upstream", opt.loadCore, r.upstream, nil, "nginx", "-p", dir, "-e", filepath.Join(dir, "upstream.err"), "-c", file)
	return r, err
}

// close stops every process, the last one first, and removes the scratch directory.
func (r *rig) close() {
	for i := len(r.servers) - 1; i >= 0; i-- {
		r.servers[i].stop()
	}
	_ = os.RemoveAll(r.dir) // a leftover in the temporary directory harms nobody
}

func (r *rig) start(ctx context.Context, name string, core, port int, env []string, args ...string) (*server, error) {
	if r.opt.split != nil {
		core = -1
		args = append(r.opt.split.taskset(name), args...)
	}
	s, err := startServer(ctx, name, core, local(port), env, args...)
	if err != nil {
		return nil, err
	}
	r.servers = append(r.servers, s)
	return s, nil
}

// write fills a template into a file of the scratch directory and returns its path.
func (r *rig) write(file, name string, set settings) (string, error) {
	if set.Edge && name != "upstream.conf" {
		name = "edge-" + name
	} else if set.Cost.Config != "" && name != "upstream.conf" {
		name = "costs-" + name
	}
	t, err := template.ParseFS(templates, "templates/"+name)
	if err != nil {
		return "", err
	}
	path := filepath.Join(r.dir, file)
	f, err := os.Create(path)
	if err != nil {
		return "", err
	}
	if err := t.Execute(f, set); err != nil {
		_ = f.Close() // the error of the template is the one to tell
		return "", err
	}
	return path, f.Close()
}

// gateway starts the gateway called name, pinned to the gateway's core. weir=PATH is weir from another binary,
// so that two builds can be compared in one run.
func (r *rig) gateway(ctx context.Context, name string, set settings, env ...string) (*leg, error) {
	set.Dir, set.Upstream = r.dir, r.upstream
	var err error
	if set.Listen, err = freePort(); err != nil {
		return nil, err
	}
	if set.Admin, err = freePort(); err != nil {
		return nil, err
	}
	var args []string
	kind, binary, other := strings.Cut(name, "=")
	if name == legBefore {
		kind, binary, other = "weir", r.opt.before, true
	}
	if name == legTwin || name == legPeer {
		kind = "weir"
	}
	set.Threads = max(1, set.Threads)
	set.Bare = kind == legBareNginx
	if kind == legFastHTTP {
		set.Engine = kind
	}
	switch kind {
	case "nginx", legBareNginx:
		file, err := r.write(kind+".conf", "nginx.conf", set)
		if err != nil {
			return nil, err
		}
		args = []string{"nginx", "-p", r.dir, "-e", filepath.Join(r.dir, "nginx.err"), "-c", file}
	case "haproxy":
		file, err := r.write("haproxy.cfg", "haproxy.cfg", set)
		if err != nil {
			return nil, err
		}
		args = []string{"haproxy", "-db", "-q", "-f", file}
	case "weir", legFastHTTP:
		file, err := r.write(fmt.Sprintf("weir-%d.yaml", set.Listen), "weir.yaml", set)
		if err != nil {
			return nil, err
		}
		env = append(env, fmt.Sprint("GOMAXPROCS=", set.Threads))
		if set.SmallPages {
			env = append(env, "GODEBUG=disablethp=1")
		}
		if !other {
			binary = r.opt.weir
		}
		if binary, err = r.freshCopy(binary); err != nil {
			return nil, err
		}
		args = []string{binary, "run", "-c", file}
	default:
		return nil, fmt.Errorf("no gateway is called %q: weir, fasthttp, nginx, nginx-bare or haproxy", name)
	}
	s, err := r.start(ctx, name, r.opt.gatewayCore, set.Listen, env, args...)
	if err != nil {
		return nil, err
	}
	return &leg{name: name, address: local(set.Listen), admin: local(set.Admin), server: s}, nil
}

// freshCopy copies a binary into the rig. The kernel may map a newly written file with larger pages than an old one, which alone
// changes the CPU per request by some percent.
func (r *rig) freshCopy(binary string) (string, error) {
	data, err := os.ReadFile(binary)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(r.dir, "bin")
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, filepath.Base(binary))
	return path, os.WriteFile(path, data, 0o755)
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Package arch holds the rules of which package may import which.
package arch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "weir"

// floors says what each package may import beside the standard library. A name of ours stands for that package alone,
// dir/... for all below dir, and any other name for the module of that path and what is below it.
var floors = map[string][]string{
	"internal/base/release":         {},
	"internal/base/mono":            {},
	"internal/base/lane":            {"internal/base/mono"},
	"internal/settings/bundle":      {},
	"gateway/internal/hugepage":     {"internal/base/backoff", "golang.org/x/sys"},
	"gateway/internal/prefetch":     {},
	"internal/net/socket":           {"golang.org/x/sys"},
	"internal/base/system":          {"golang.org/x/sys"},
	"app/internal/systemd":          {"github.com/coreos/go-systemd/v22"},
	"internal/files/filelock":       {"golang.org/x/sys"},
	"internal/net/http1":            {},
	"internal/match/jsondoc":        {},
	"internal/match/jsonpick":       {},
	"internal/match/caseless":       {"golang.org/x"},
	"internal/net/acmepath":         {},
	"internal/settings/routekeys":   {},
	"internal/net/vhost":            {},
	"internal/net/iprange":          {},
	"internal/match/expr":           {"internal/net/iprange", "internal/match/jsonpick", "internal/match/jsondoc", "cel.dev/cel-go"},
	"internal/arch":                 {},
	"gateway/internal/websocket":    {},
	"internal/fleet/escrow":         {},
	"internal/fleet/keyowner":       {"internal/fleet/lateness", "internal/base/mono"},
	"internal/capacity/overload":    {"internal/base/mono"},
	"internal/observe/latency":      {},
	"internal/observe/pathgroup":    {},
	"internal/observe/outcome":      {"internal/observe/latency", "internal/observe/pathgroup", "internal/base/printable"},
	"internal/observe/responses":    {"internal/observe/latency"},
	"internal/fleet/lateness":       {"internal/base/mono"},
	"internal/capacity/htb":         {},
	"internal/capacity/htb/htbtest": {},
	"internal/capacity/demand":      {},
	"internal/fleet/bandwidth":      {"internal/base/mono", "internal/capacity/htb"},
	"internal/fleet/penalty":        {},
	"internal/base/identity":        {},
	"internal/files/textfile":       {"golang.org/x"},
	"internal/base/suggest":         {},
	"internal/observe/event":        {},
	"internal/observe/finding":      {},
	"internal/settings/faultkind":   {},
	"internal/remote/failover":      {},
	"internal/remote/postgres":      {"internal/base/system", "internal/remote/failover", "internal/remote/outbound", "github.com/jackc/pgx/v5"},
	"internal/fleet/rpc":            {},
	"internal/files/statefile":      {},
	"internal/base/backoff":         {},
	"internal/base/timeslice":       {},
	"internal/base/duration":        {},
	"internal/files/filewatch":      {"internal/base/backoff", "internal/base/system", "github.com/fsnotify/fsnotify"},
	"internal/files/pemfile":        {"internal/files/filewatch"},
	"internal/remote/outbound":      {"internal/base/backoff", "internal/files/filewatch", "internal/files/pemfile"},
	"internal/capacity/budget":      {"internal/base/mono"},
	"internal/capacity/shortage":    {"internal/base/lane", "internal/base/mono", "internal/base/system"},
	"internal/net/h2":               {"internal/capacity/budget", "internal/net/http1", "internal/base/mono", "internal/net/socket", "golang.org/x/net"},
	"internal/net/h3":               {"internal/base/backoff", "internal/capacity/budget", "internal/net/h2", "internal/net/http1", "github.com/quic-go"},
	"internal/net/h2/h2test":        {"golang.org/x/net"},

	"internal/customer": {},

	"internal/base/program": {"internal/base/system"},
	"tls/internal/dns01":    {"internal/base/backoff", "internal/base/program", "github.com/miekg/dns"},

	"internal/net/orca": {"internal/net/http1", "internal/base/mono", "internal/base/printable", "google.golang.org/protobuf"},

	"gateway/internal/discovery":       {"internal/base/backoff", "internal/remote/kubeapi", "internal/base/printable", "internal/capacity/shortage", "internal/base/system"},
	"internal/base/need":               {},
	"internal/remote/kubeapi/kubetest": {},
	"internal/remote/kubeapi":          {"internal/base/backoff", "internal/remote/outbound", "internal/base/printable", "internal/files/textfile"},

	"internal/files/htpasswd":   {"internal/files/textfile", "golang.org/x/crypto/bcrypt", "github.com/tg123/go-htpasswd"},
	"internal/base/credential":  {},
	"internal/base/printable":   {},
	"analytics/internal/packed": {},
	"analytics/csvseries":       {"internal/files/textfile"},
	"analytics/evaluation":      {},
	"analytics/outlook":         {"internal/base/timeslice", "internal/base/credential", "internal/fleet/rpc", "analytics/forecast", "fleet", "gateway/quota", "limiter"},
	"analytics/anomaly":         {"analytics/internal/packed"},
	"analytics/forecast":        {"analytics/internal/packed"},

	"limiter":          {"internal/...", "golang.org/x", "github.com/dchest/siphash"},
	"shaping":          {"internal/...", "golang.org/x"},
	"balancer":         {"internal/...", "golang.org/x"},
	"gateway/route":    {"internal/...", "golang.org/x"},
	"gateway/body":     {"internal/...", "golang.org/x"},
	"gateway/compress": {"internal/...", "golang.org/x", "github.com/klauspost/compress", "github.com/andybalholm/brotli"},
	"gateway/cache":    {"internal/base/credential", "internal/...", "golang.org/x", "github.com/maypok86/otter/v2"},

	"config/internal/fileglob": {},
	"config/internal/yamltree": {"internal/files/textfile", "go.yaml.in/yaml/v3"},
	"config/internal/sample":   {"gateway/route"},
	"internal/match/routing":   {"gateway/route"},
	"config/internal/addrlist": {"internal/net/iprange"},
	"config/internal/routeset": {"internal/net/iprange", "internal/match/routing", "gateway/route"},
	"config/internal/exposure": {"internal/base/credential", "internal/match/routing", "config/internal/routeset", "config/internal/sample", "gateway/route"},

	"config":    {"internal/...", "config/internal/...", "limiter", "shaping", "balancer", "gateway/body", "gateway/compress", "gateway/route", "golang.org/x", "go.yaml.in/yaml/v3", "github.com/spf13/viper", "github.com/spf13/pflag"},
	"tls":       {"internal/...", "limiter", "shaping", "balancer", "gateway/route", "tls/internal/dns01", "golang.org/x", "github.com/pires/go-proxyproto"},
	"telemetry": {"internal/...", "limiter", "shaping", "balancer", "gateway/route", "golang.org/x", "github.com/prometheus/client_golang"},
	"jwt":       {"internal/...", "golang.org/x", "github.com/golang-jwt/jwt/v5", "github.com/MicahParks/jwkset"},
	"store":     {"internal/...", "golang.org/x", "go.etcd.io/bbolt"},
	"strict":    {"internal/...", "limiter", "golang.org/x", "github.com/redis/go-redis/v9"},
	"cluster":   {"internal/...", "golang.org/x", "github.com/hashicorp/memberlist"},

	"control":         {"internal/base/backoff", "store", "github.com/google/btree"},
	"control/pglog":   {"control", "internal/..."},
	"control/etcdlog": {"control", "internal/..."},
	"control/conform": {"control"},
	"control/raftlog": {"internal/base/backoff", "control", "cluster", "store", "github.com/hashicorp/raft"},
	"control/seal":    {},

	"simulate":           {"internal/...", "config", "gateway/policy", "gateway/request", "gateway/route", "limiter", "simulate/...", "telemetry", "tls"},
	"simulate/traffic":   {"internal/base/mono"},
	"simulate/accesslog": {"internal/base/printable", "internal/files/textfile", "gateway/compress"},

	"internal/settings/resolved": {"config", "internal/base/identity", "internal/base/printable"},

	"loadgen": {"internal/base/printable", "internal/remote/outbound", "golang.org/x/net", "github.com/valyala/fasthttp"},

	"predict": {"internal/base/mono", "limiter", "shaping"},

	"internal/capacity/work": {"internal/base/lane", "internal/base/mono", "shaping"},
	"internal/fleet/permits": {"internal/base/mono", "internal/capacity/overload", "internal/capacity/work", "predict", "shaping"},

	"internal/observe/sink/...": {"internal/..."},
	"internal/observe/sink":     {"internal/base/backoff", "internal/observe/event", "telemetry"},

	"telemetry/otlp": {"internal/...", "telemetry", "google.golang.org/protobuf"},

	"analytics/baseline": {},
	"analytics":          {"internal/base/credential", "internal/base/backoff", "internal/files/statefile", "internal/fleet/rpc", "store", "analytics/anomaly", "analytics/baseline", "analytics/forecast", "control", "overlay", "usage"},

	"internal/customer/stored": {"control", "internal/customer"},
	"internal/customer/keycsv": {"config", "internal/customer", "internal/base/suggest", "internal/files/textfile"},

	"overlay": {"internal/settings/resolved", "internal/match/blocklist", "internal/base/credential", "internal/customer/stored", "internal/base/printable", "config", "control", "control/seal", "store"},

	"telemetry/influx": {"internal/...", "telemetry"},

	"usage/books":                   {"usage"},
	"usage/filebooks":               {"usage", "usage/books", "store"},
	"usage/pgbooks":                 {"usage", "usage/books", "internal/remote/postgres"},
	"usage/report":                  {"internal/base/backoff", "internal/base/printable", "internal/files/statefile", "internal/fleet/rpc", "store", "config", "telemetry", "usage", "usage/books"},
	"internal/billing/billtest":     {},
	"internal/billing/subscription": {"internal/customer"},
	"internal/billing":              {"internal/base/printable", "internal/customer", "internal/billing/subscription", "internal/base/system", "internal/base/backoff", "internal/match/expr", "internal/fleet/rpc", "internal/files/statefile", "cluster", "config", "usage", "usage/books", "usage/invoice", "usage/report"},
	"usage/invoice":                 {"internal/base/printable", "internal/customer", "internal/billing/subscription", "internal/match/expr", "config", "usage", "usage/report"},

	"usage":          {"internal/..."},
	"usage/journal":  {"internal/..."},
	"usage/recorder": {"internal/...", "telemetry", "usage", "usage/journal"},

	"events":         {"internal/...", "balancer", "store", "telemetry", "usage", "usage/..."},
	"events/kafka":   {"internal/...", "github.com/twmb/franz-go"},
	"events/webhook": {"internal/..."},

	"overview": {"balancer", "internal/observe/latency", "internal/observe/finding", "internal/observe/outcome", "internal/observe/responses", "internal/customer", "internal/capacity/overload", "internal/base/printable", "internal/fleet/rpc", "internal/base/mono", "alerts", "analytics/outlook", "fleet", "gateway/...", "limiter", "telemetry"},

	"alerts":          {"internal/...", "store"},
	"alerts/receiver": {"internal/...", "alerts", "events/webhook"},

	"internal/billing/archive":  {"internal/files/filelock"},
	"internal/billing/handover": {"internal/fleet/rpc", "cluster", "usage/books", "usage/filebooks"},
	"internal/billing/proof":    {"internal/base/printable", "internal/files/filelock", "internal/base/system", "internal/base/backoff", "internal/fleet/rpc", "internal/files/statefile", "cluster", "usage", "usage/...", "golang.org/x/sys"},

	"gateway/internal/rls": {"config", "internal/net/http1", "internal/base/mono", "internal/base/printable", "google.golang.org/protobuf"},

	"app/internal/configsecret": {"config", "internal/settings/bundle", "internal/files/filelock", "internal/remote/kubeapi"},
	"app/internal/secretwatch":  {"config", "internal/base/backoff", "internal/files/filewatch", "internal/files/pemfile"},

	"app/internal/component/listeners/internal/acmestore": {"internal/base/backoff", "control", "control/seal"},

	"console": {},

	"internal/api": {"internal/...", "internal/match/blocklist", "alerts", "analytics/...", "config", "control", "fleet", "gateway/...", "overlay", "overview", "simulate", "usage/invoice", "usage/report"},

	"internal/api/server/internal/peeruser": {"golang.org/x/sys"},

	"internal/api/server": {"internal/api/server/internal/peeruser", "internal/api", "internal/settings/bundle", "internal/files/textfile", "config", "console"},

	"fleet":                      {"internal/...", "limiter", "cluster", "config", "gateway", "gateway/load", "gateway/policy", "gateway/pool", "gateway/quota", "telemetry"},
	"app/internal/component":     {"internal/api", "internal/base/backoff", "app/internal/systemd", "config", "telemetry"},
	"app/internal/component/...": {"internal/...", "app/internal/systemd", "app/internal/secretwatch", "app/internal/configsecret", "internal/billing/archive", "internal/match/blocklist", "internal/billing", "internal/api", "internal/billing/proof", "internal/billing/handover", "internal/api/server", "app/internal/component/...", "alerts/...", "analytics/...", "balancer", "config", "control/...", "events/...", "fleet", "gateway/...", "limiter", "overlay", "overview", "shaping", "simulate/...", "store", "strict", "telemetry/...", "tls", "usage/...", "golang.org/x"},
	"app/internal/alertrules":    {"internal/...", "app/internal/secretwatch", "internal/api", "internal/billing", "alerts", "analytics/...", "balancer", "config", "events", "fleet", "gateway", "gateway/pace", "gateway/pool", "gateway/verdict", "overview", "telemetry", "tls", "usage/report"},

	"app":  {"app/internal/systemd", "internal/base/system", "app/internal/configsecret", "internal/remote/kubeapi", "app/internal/alertrules", "internal/api", "app/internal/component/...", "config", "fleet", "gateway", "gateway/explain", "overview", "telemetry", "usage/report"},
	"demo": {"internal/base/system", "internal/api", "loadgen"},
	"cli":  {"cli/internal/confdiff", "alerts", "analytics/...", "internal/...", "internal/billing/archive", "internal/match/blocklist", "internal/api", "app", "cluster", "config", "control", "control/pglog", "usage/pgbooks", "demo", "overlay", "overview", "gateway/explain", "gateway/load", "gateway/pace", "gateway/policy", "gateway/pool", "loadgen", "simulate", "store", "tls", "usage/invoice", "usage/report", "github.com/spf13/cobra", "github.com/spf13/pflag"},
	"":     {"cli", "internal/base/release"},

	"cli/internal/confdiff": {"internal/settings/resolved", "internal/remote/postgres", "internal/base/printable", "config", "gateway/policy", "overlay"},
}

// upper are the internal packages that stand above the request path, so internal/... does not include them.
var upper = []string{"internal/match/blocklist", "internal/billing", "internal/api"}

// stages are the floors of the request path, lowest first. Each may import the ones before it, and what the whole path stands on.
var stages = [][]string{
	{"gateway/grpc", "gateway/conn", "gateway/quota", "gateway/internal/limitfields", "gateway/internal/pause", "gateway/internal/grpcstream", "gateway/internal/form", "gateway/internal/spool", "gateway/internal/modelapi",
		"gateway/internal/servicecall", "gateway/internal/turns"},
	{"gateway/verdict", "gateway/upstream", "gateway/internal/busiest", "gateway/internal/usedup", "gateway/internal/cost", "gateway/internal/affinity", "gateway/internal/respell"},
	{"gateway/request", "gateway/probe", "gateway/internal/preempt"}, {"internal/match/blocklist", "gateway/internal/tenant", "gateway/internal/clienttimeout"},
	{"gateway/client", "gateway/policy", "gateway/load", "gateway/pace", "gateway/internal/logfields", "gateway/switches", "gateway/internal/auth"},
	{"gateway/pool", "gateway/tunnel", "gateway/internal/fastedge"},
	{"gateway/transform"}, {"gateway/recode"}, {"gateway/caching", "gateway/internal/jsoncall", "gateway/internal/doubts"}, {"gateway/relay"}, {"gateway"}, {"gateway/explain"},
}

func init() {
	below := []string{"internal/...", "usage/report", "usage/invoice", "limiter", "shaping", "balancer", "gateway/body", "gateway/cache", "gateway/compress", "gateway/route",
		"config", "jwt", "predict", "simulate/traffic", "store", "strict", "tls", "telemetry", "telemetry/otlp", "usage", "golang.org/x",
		"gateway/internal/rls", "gateway/internal/discovery", "gateway/internal/websocket",
		"gateway/internal/hugepage", "gateway/internal/prefetch"}
	for _, floor := range stages {
		for _, name := range floor {
			floors[name] = below
		}
		below = slices.Concat(below, floor)
	}
	floors["gateway/internal/fastedge"] = []string{"internal/net/http1", "internal/base/mono", "gateway/client", "github.com/valyala/fasthttp"}
}

// owners says which package, with its internal packages, is the only one to import a big dependency.
var owners = map[string]string{
	"cel.dev/cel-go":                      "internal/match/expr",
	"github.com/fsnotify/fsnotify":        "internal/files/filewatch",
	"github.com/prometheus/client_golang": "telemetry",
	"golang.org/x/crypto/acme":            "tls",
	"github.com/miekg/dns":                "tls/internal/dns01",
	"github.com/quic-go":                  "internal/net/h3",
	"github.com/pires/go-proxyproto":      "tls",
	"github.com/klauspost/compress":       "gateway/compress",
	"github.com/andybalholm/brotli":       "gateway/compress",
	"github.com/maypok86/otter/v2":        "gateway/cache",
	"go.yaml.in/yaml/v3":                  "config",
	"github.com/spf13/viper":              "config",
	"github.com/spf13/cobra":              "cli",
	"github.com/dchest/siphash":           "limiter",
	"github.com/jackc/pgx/v5":             "internal/remote/postgres",
	"github.com/twmb/franz-go":            "events/kafka",
	"go.etcd.io/bbolt":                    "store",
	"github.com/redis/go-redis/v9":        "strict",
	"github.com/hashicorp/memberlist":     "cluster",
	"github.com/hashicorp/raft":           "control/raftlog",
	"github.com/golang-jwt/jwt/v5":        "jwt",
	"github.com/MicahParks/jwkset":        "jwt",
	"github.com/tg123/go-htpasswd":        "internal/files/htpasswd",
}

type pkg struct {
	ImportPath string
	Imports    []string
	Standard   bool
}

// name returns a package's path within the module.
func (p *pkg) name() string {
	return strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, module), "/")
}

// apart reports whether a package is none of the gateway's: black-box tests and what helps to develop.
func apart(name string) bool {
	for _, top := range []string{"tests", "scripts", "examples"} {
		if under(name, top) {
			return true
		}
	}
	return false
}

func under(path, prefix string) bool { return path == prefix || strings.HasPrefix(path, prefix+"/") }

// list returns the packages of the module with their imports, without those of tests.
func list(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports,Standard", "./...")
	cmd.Dir = root(t)
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("%v: %s", err, exit.Stderr)
		}
		t.Fatal(err)
	}
	var all []pkg
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		err := d.Decode(&p)
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// withoutPackages are the names of folders that hold no package of the module.
var withoutPackages = []string{".git", "node_modules", "testdata"}

// root returns the checkout's folder. It reads every folder below it, because the test cache notices only what a test opens
// itself, and not what go list or git read.
func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		unreadable := err != nil // go list reports it, if it matters
		if unreadable || entry.IsDir() && name != dir && slices.Contains(withoutPackages, entry.Name()) {
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// allowed reports whether imp stands in what a package may import.
func allowed(imp string, may []string) bool {
	if first, _, _ := strings.Cut(imp, "/"); imp != module && !under(imp, module) && !strings.Contains(first, ".") {
		return true // the standard library
	}
	if imp == "github.com/prometheus/procfs" {
		return true
	}
	ours, isOurs := strings.CutPrefix(imp, module+"/")
	return slices.ContainsFunc(may, func(m string) bool {
		if m == "internal/..." && slices.ContainsFunc(upper, func(dir string) bool { return under(ours, dir) }) {
			return false
		}
		if isOurs {
			return ours == m || strings.HasSuffix(m, "/...") && under(ours, strings.TrimSuffix(m, "/..."))
		}
		return under(imp, m)
	})
}

// breaches returns what of the packages goes against the tables.
func breaches(all []pkg) []string {
	var bad []string
	for i := range all {
		p := &all[i]
		name := p.name()
		if apart(name) {
			continue
		}
		may, known := floors[name]
		if !known {
			may, known = floors[path.Dir(name)+"/..."]
		}
		if !known {
			bad = append(bad, fmt.Sprintf("package %s stands on no floor: give it a line in the table", p.ImportPath))
			continue
		}
		for _, imp := range p.Imports {
			if !allowed(imp, may) {
				bad = append(bad, fmt.Sprintf("package %s imports %s; it may import the standard library and %s", p.ImportPath, imp, strings.Join(may, ", ")))
			}
			for dep, owner := range owners {
				if under(imp, dep) && name != owner && !under(name, owner+"/internal") {
					bad = append(bad, fmt.Sprintf("package %s imports %s, which is for %s alone", p.ImportPath, imp, strings.TrimSuffix(module+"/"+owner, "/")))
				}
			}
		}
	}
	return bad
}

func TestFloors(t *testing.T) {
	all := list(t)
	for _, b := range breaches(all) {
		t.Error(b)
	}
	for name := range floors {
		if !slices.ContainsFunc(all, func(p pkg) bool { return p.name() == strings.TrimSuffix(name, "/...") }) {
			t.Errorf("there is no package %q: take its line out of the table", name)
		}
	}
	for dep, owner := range owners {
		if !slices.ContainsFunc(all, func(p pkg) bool {
			return p.name() == owner && slices.ContainsFunc(p.Imports, func(i string) bool { return under(i, dep) })
		}) {
			t.Errorf("package %q does not import %s: take it out of the table", owner, dep)
		}
	}
}

// TestBreachesAreSeen: the check itself says no when it must.
func TestBreachesAreSeen(t *testing.T) {
	f := func(from, imp string, want int) {
		t.Helper()
		if got := breaches([]pkg{{ImportPath: from, Imports: []string{imp}}}); len(got) != want {
			t.Errorf("%s imports %s: %q, want %d breaches", from, imp, got, want)
		}
	}
	f("weir/limiter", "sync/atomic", 0)
	f("weir/limiter", "weir/internal/base/mono", 0)
	f("weir/limiter", "golang.org/x/sys/cpu", 0)
	f("weir/limiter", "weir/shaping", 1) // sideways
	f("weir/balancer", "weir/gateway", 1)
	f("weir/balancer", "weir/config", 1)
	f("weir/internal/net/http1", "weir/internal/base/mono", 1)
	f("weir/internal/net/http1", "golang.org/x/net/http/httpguts", 1)
	f("weir/config", "weir/telemetry", 1)              // sideways
	f("weir/gateway/client", "weir/gateway/policy", 1) // sideways
	f("weir/gateway/pool", "weir/gateway/relay", 1)
	f("weir/internal/api/server", "weir/gateway", 1)
	f("weir/limiter", "weir/internal/api", 1)
	f("weir/app/internal/component/proxy", "weir/app", 1)
	f("weir/app", "weir/usage/recorder", 1) // it only wires
	f("weir/gateway", "weir/internal/api/server", 1)
	f("weir/gateway", "github.com/valyala/fasthttp", 1)
	f("weir/gateway", "cel.dev/cel-go/cel", 2)
	f("weir/tls", "golang.org/x/crypto/acme/autocert", 0)
	f("weir/gateway", "golang.org/x/crypto/acme", 1)
	f("weir/cli", "github.com/spf13/cobra", 0)
	f("weir/internal/api/server", "github.com/spf13/cobra", 2)
	f("weir/cluster", "weir/limiter", 1) // it never decodes what it carries
	f("weir/gateway", "github.com/hashicorp/memberlist", 2)
	f("weir/nowhere", "sync", 1) // on no floor
	f("weir/tests/bench", "github.com/spf13/cobra", 0)
}

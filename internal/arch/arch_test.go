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
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "weir"

// layers lists the subjects, the highest first. A package may import its own subject, and those in later rows.
var layers = [][]string{
	{""}, // main
	{"internal/cli"},
	{"internal/app"},
	{"internal/admin"},
	{"internal/monitor"},
	{"internal/control", "internal/fleet"},
	{"gateway", "internal/billing"},
	{"internal/usage"},
	{"internal/config"},
	{"internal/telemetry"},
	{"shaping"},
	{"limiter", "tls"},
	{"balancer", "internal/match", "internal/remote"},
	{"internal/cluster", "internal/files", "internal/net"},
	{"internal/base", "internal/customer", "internal/arch"},
}

// owners lists each library with the folders that may import it. ADR 006 gives the reasons.
var owners = map[string][]string{
	"cel.dev/cel-go":                      {"internal/match/expr"},
	"github.com/MicahParks/jwkset":        {"gateway/request/jwt"},
	"github.com/andybalholm/brotli":       {"internal/net/compress"},
	"github.com/coreos/go-systemd/v22":    {"internal/app/systemd"},
	"github.com/dchest/siphash":           {"limiter"},
	"github.com/fsnotify/fsnotify":        {"internal/files/filewatch"},
	"github.com/golang-jwt/jwt/v5":        {"gateway/request/jwt"},
	"github.com/google/btree":             {"internal/control", "internal/customer"},
	"github.com/hashicorp/memberlist":     {"internal/cluster"},
	"github.com/hashicorp/raft":           {"internal/control/raftlog"},
	"github.com/jackc/pgx/v5":             {"internal/remote/postgres"},
	"github.com/klauspost/compress":       {"internal/net/compress"},
	"github.com/maypok86/otter/v2":        {"gateway/cache"},
	"github.com/miekg/dns":                {"tls/dns01"},
	"github.com/pires/go-proxyproto":      {"tls"},
	"github.com/prometheus/client_golang": {"internal/telemetry"},
	"github.com/prometheus/client_model":  {"internal/telemetry"},
	"github.com/quic-go":                  {"internal/net/h3"},
	"github.com/redis/go-redis/v9":        {"limiter/strict"},
	"github.com/spf13/cobra":              {"internal/cli"},
	"github.com/spf13/pflag":              {"internal/cli", "internal/config"},
	"github.com/spf13/viper":              {"internal/config"},
	"github.com/tg123/go-htpasswd":        {"internal/files/htpasswd"},
	"github.com/twmb/franz-go":            {"internal/monitor/events/kafka"},
	"github.com/valyala/fasthttp":         {"gateway/client/fastedge", "internal/cli/loadgen"},
	"go.etcd.io/bbolt":                    {"internal/files/store"},
	"go.yaml.in/yaml/v4":                  {"internal/config"},
	"google.golang.org/protobuf":          {"gateway/rls", "internal/net/grpc", "internal/net/orca", "internal/telemetry/otlp"},
}

// shared are the libraries that any package may import, like the standard library.
var shared = []string{"golang.org/x", "github.com/prometheus/procfs"}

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

func underAny(path string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return under(path, prefix) })
}

// subjectOf returns a package's subject and its row in layers, or -1.
func subjectOf(name string) (subject string, layer int) {
	for layer, subjects := range layers {
		for _, subject := range subjects {
			if under(name, subject) {
				return subject, layer
			}
		}
	}
	return "", -1
}

// breach returns why the package with this name may not import a path, or "".
func breach(name, imported string) string {
	subject, layer := subjectOf(name)
	if layer < 0 {
		return "it belongs to no subject: move it into one"
	}
	if ours, isOurs := strings.CutPrefix(imported, module+"/"); isOurs {
		other, otherLayer := subjectOf(ours)
		if otherLayer < 0 || (other != subject && otherLayer <= layer) {
			return "that is not in a lower layer"
		}
		return ""
	}
	host, _, _ := strings.Cut(imported, "/")
	if isStandard := !strings.Contains(host, "."); isStandard || underAny(imported, shared) {
		return ""
	}
	for library, folders := range owners {
		if under(imported, library) && underAny(name, folders) {
			return ""
		}
	}
	return fmt.Sprintf("%q is not among that library's owners", name)
}

func TestLayers(t *testing.T) {
	for _, p := range list(t) {
		if apart(p.name()) {
			continue
		}
		for _, imported := range append(p.Imports, "runtime") { // A package without imports needs a subject too.
			if why := breach(p.name(), imported); why != "" {
				t.Errorf("%s imports %s, but %s", p.ImportPath, imported, why)
			}
		}
	}
}

func TestEachOwnerImportsItsLibrary(t *testing.T) {
	all := list(t)
	for library, folders := range owners {
		isLibrary := func(imported string) bool { return under(imported, library) }
		for _, folder := range folders {
			if !slices.ContainsFunc(all, func(p pkg) bool { return p.name() == folder && slices.ContainsFunc(p.Imports, isLibrary) }) {
				t.Errorf("%s does not import %s: take it out of the table", folder, library)
			}
		}
	}
}

func TestBreachesAreSeen(t *testing.T) {
	f := func(name, imported string, isAllowed bool) {
		t.Helper()
		if why := breach(name, imported); (why == "") != isAllowed {
			t.Errorf("%s imports %s: got the breach %q, want allowed=%v", name, imported, why, isAllowed)
		}
	}
	f("limiter", "sync/atomic", true)
	f("limiter", "golang.org/x/sys/cpu", true)
	f("limiter", "weir/internal/base/mono", true)
	f("limiter", "weir/limiter/escrow", true)
	f("limiter", "weir/shaping", false)
	f("limiter", "weir/tls", false) // the same layer
	f("gateway/pool", "weir/internal/admin/api", false)
	f("gateway", "weir/tests/servers", false)
	f("internal/cli", "github.com/spf13/cobra", true)
	f("internal/app", "github.com/spf13/cobra", false)
	f("gateway", "example.com/unlisted", false)
	f("internal/nowhere", "sync", false)
}

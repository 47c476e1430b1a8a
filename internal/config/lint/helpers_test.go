package lint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/config"
)

func faultsIn(text string) (faults config.Faults) {
	_, err := config.Parse("gw", []byte(text), corpusEnv)
	errors.As(err, &faults)
	return faults
}

const keyRoute = "pools: [{name: api, demo: {}}]\nroutes:\n  - {name: api, match: {path: /api}, pool: api, auth: {require: [key], key: {query: k}}}\n"

const issuerAndSubject = `auth: {issuers: [{name: a, issuer: "https://a.example", audience: api}]}
dimensions: [{name: subject, from: "jwt:sub"}]
`

const twoPools = "pools: [{name: app, endpoints: [{address: '127.0.0.1:1'}]}, {name: other, endpoints: [{address: '127.0.0.1:2'}]}]\nroutes:\n"

// numberedRoutes repeats a route, with a number in the place of each #.
func numberedRoutes(n int, route string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString("  - " + strings.ReplaceAll(route, "#", fmt.Sprint(i)) + "\n")
	}
	return text.String()
}

// refusalOf returns the errors of a file that has a listener already.
func refusalOf(text string) config.Faults {
	_, err := config.Parse("test.yaml", []byte("listeners: [{name: web, address: \":8000\"}]\n"+text), corpusEnv)
	faults, _ := errors.AsType[config.Faults](err)
	return faults
}

// refusesUntil checks that a file has one error, and that each remedy at the @ leaves neither an error nor a warning.
func refusesUntil(t *testing.T, text, want string, remedies ...string) {
	t.Helper()
	got := refusalOf(strings.Replace(text, "@", "", 1))
	if len(got) != 1 || !strings.Contains(got.Error(), want) {
		t.Errorf("%s\n got %v\nwant %s", text, got, want)
	}
	for _, remedy := range remedies {
		if !strings.Contains(got.Error(), remedy) {
			t.Errorf("%v does not advise %s", got, remedy)
		}
		warnsNot(t, strings.Replace(text, "@", remedy, 1))
	}
}

// refusal returns the errors of the files. Files that load must have no warning about access.
func (f folder) refusal(t *testing.T) config.Faults {
	t.Helper()
	c, err := f.load(t)
	if err == nil && len(AccessWarnings(c)) > 0 {
		t.Errorf("%v loads with the warnings %v", f, AccessWarnings(c))
	}
	faults, _ := errors.AsType[config.Faults](err)
	return faults
}

// folder holds texts by their path. The text "-" removes a file.
type folder map[string]string

const (
	doorBase = "listeners: [{name: web, address: ':8000'}]\npools: [{name: p, endpoints: [{address: '127.0.0.1:9'}]}]\n"
	doorMain = doorBase + "include: [teams/*.yaml]\n"
	routeA   = "routes: [{name: a, match: {path: /a}, pool: p}]\n"
)

// load writes the files into the working directory, and loads main.yaml.
func (f folder) load(t *testing.T) (*config.Config, error) {
	t.Helper()
	for name, text := range f {
		os.MkdirAll(filepath.Dir(name), 0o755)
		if save(t, ".", name, text); text == "-" {
			os.Remove(name)
		}
	}
	return config.Source{Name: "main.yaml"}.Load()
}

func (f folder) mustLoad(t *testing.T) *config.Config {
	t.Helper()
	c, err := f.load(t)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// expectWarning loads the files in a new directory. They must have one warning that contains want, or none if want is empty.
func (f folder) expectWarning(t *testing.T, want string) {
	t.Helper()
	t.Chdir(t.TempDir())
	got := AccessWarnings(f.mustLoad(t))
	if !strings.Contains(got.Error(), want) || len(got) != min(len(want), 1) {
		t.Errorf("%v\n got %v\nwant %q", f, got, want)
	}
}

// corpusEnv is the environment of the corpora.
func corpusEnv(name string) (string, bool) {
	values := map[string]string{"SET": "set", "NUMBER": "10", "EMPTY": ""}
	v, ok := values[name]
	return v, ok
}

const (
	rlsListener   = "listeners: [{name: l, address: \"127.0.0.1:8081\", decide: rls}]\n"
	nginxListener = "listeners: [{name: l, address: \"127.0.0.1:8081\", decide: nginx}]\ntrusted_proxies: [127.0.0.1/32]\n"
	onePolicy     = "policies: [{name: p, dimensions: [descriptor], limit: 1}]\n"
)

func rlsRules(rules string) string { return "rls: [{domain: d, rules: [" + rules + "]}]\n" }

const (
	networkCluster = "cluster: {enabled: true, bind: ':7946', key: 'MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY='}\n"
	unscopedLimits = `
pools:
  - {name: remote, endpoints: [{address: "10.0.0.9:80"}], connections: {max: 8}}
  - {name: sidecar, endpoints: [{address: "127.0.0.1:80"}, {address: "unix:/run/a.sock"}], connections: {max: 8}}
routes: [{name: a, match: {path: /a}, pool: remote}, {name: b, pool: sidecar}]
policies:
  - {name: plain, limit: 9}
  - {name: child, parent: plain, dimensions: [ip]}
  - {name: named, limit: 9, scope: cluster}
  - {name: unused, limit: 9, mode: "off"}
shaping: [{name: files, routes: [a], download: 1MiB}]
`
)

func says(f config.Fault, part string) bool { return strings.Contains(f.Message, part) }

// withGreenPool adds a second pool to a main file.
func withGreenPool(main string) string {
	return strings.Replace(main, "pools: [", "pools: [{name: green, endpoints: [{address: 'green.test:80'}]}, ", 1)
}

const oneListener = "listeners: [{name: web, address: \":8000\"}]\n"

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const hostCertificates = "certificates: [{cert: ../testdata/pki/a.pem, key: ../testdata/pki/a.key}]"

func noEnv(string) (string, bool) { return "", false }

// mustParse parses a file that has a listener already.
func mustParse(t *testing.T, text string) *config.Config {
	t.Helper()
	c, err := config.Parse("test.yaml", []byte("listeners: [{name: web, address: \":8000\"}]\n"+text), corpusEnv)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func parsePriorities(t *testing.T, connections, rest string) *config.Config {
	t.Helper()
	c, err := config.Parse("weir.yaml", []byte(`listeners: [{name: web, address: ":8000"}]
pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}], connections: {`+connections+`}}]
routes: [{name: all, pool: api, priority: {from: "header:Weir-Priority"}}]
`+rest), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

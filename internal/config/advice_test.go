package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func faultsIn(text string) (faults Faults) {
	_, err := Parse("gw", []byte(text), corpusEnv)
	errors.As(err, &faults)
	return faults
}

// Every number, duration and size that a message proposes is valid for that key, whatever the slip was.
func TestAdvisedValuesAreAccepted(t *testing.T) {
	slips := strings.Split("x|-1|-5s|0|1|0.5|1.5|30|150|5000|99999999999999|1,000|1_000_000_000|0,5|2d|400d|10 sec|90 minutes|0 s|"+
		"10 MB|1 kb|1.5 MB|1.5GiB|10M|1b|9TB|5 x|150%|-1%|0%|5 percent|500 percent|daily|minute", "|")
	values := regexp.MustCompile(`(?:^|[ (])(more than )?(-?\d[^ ,)]*)`)
	for _, p := range schemaPaths() {
		f, typ := p.field, p.field.typ
		if typ.Kind() == reflect.Pointer {
			typ = typ.Elem()
		}
		if isKeys(typ) || typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map || typ.Kind() == reflect.Interface {
			continue
		}
		for _, slip := range slips {
			_, advice, _ := strings.Cut(f.set(reflect.New(typ).Elem(), slip), ": use ")
			for _, m := range values.FindAllStringSubmatch(advice, -1) {
				if problem := f.set(reflect.New(typ).Elem(), m[2]); problem != "" && m[1] == "" {
					t.Errorf("%s: %s: use %s, but %s", f.key, slip, advice, problem)
				}
			}
		}
	}
}

// What a message proposes for a value can be pasted in its place, and the file is then fine.
func TestAdviceCanBePasted(t *testing.T) {
	proposal := regexp.MustCompile(`(?:(?:\buse|in brackets, as in) (?:host:port, for example |the range )?(?:a value such as )?(?:limit: )?|did you mean )(\[.*\]|\{.*\}|\S+ and window: \w+|\S+?)(?:[,?]? |\??$)`)
	f := func(template string, slips ...string) {
		t.Helper()
		if !strings.HasPrefix(template, "listeners") {
			template = oneListener + template
		}
		for _, slip := range slips {
			said := faultsIn(strings.Replace(template, "@", slip, 1)).Error()
			m := proposal.FindStringSubmatch(strings.ReplaceAll(strings.Split(said, "\n")[0], "`", ""))
			if m == nil {
				t.Errorf("%s: no advice in %q", slip, said)
				continue
			}
			value := strings.NewReplacer(" and ", ", ", "…", "a:1").Replace(m[1])
			if again := faultsIn(strings.Replace(template, "@", value, 1)); again != nil {
				t.Errorf("%s\n\tfollowed: %v", said, again)
			}
		}
	}
	addresses := []string{"8000", "99999", "localhost", "'::1'", "'[::1]'", "'a b'", "'*:80'", "'http://[::1]'", "'http://[::1]:81/'", "http://a/b",
		"'http://'", "'redis://me:pw@a:6379/0'", "/run/a.sock", "a/b", "'http://a?b'"}
	f("listeners: [{name: a, address: @}]", append(addresses, "unix:///run/a.sock")...)
	f("pools: [{name: a, endpoints: [{address: @}]}]", append(addresses, "unix:a.sock")...)
	f("redis: {addresses: [@]}", append(addresses, "unix:///run/a.sock")...)
	f("redis: {addresses: @}", "a:1", "'[::1]:1'", "'a:1, b:1'", "'${SET}:1'")
	f("pools: [{name: a, endpoints: [@]}]", "a:1")
	f("trusted_proxies: [@]", "10.0.0.1/8", "'::1/64'", "all")
	f("trusted_proxies: @", "10.0.0.0/8", "'::1/128'")
	f("policies: [{name: a, limit: @}]", "5/s", "10r/s", "5/min", "5/minute", "5/10s", "5/15m", "5/hour", "5/day", "5/month", "5/", "0/s", "1_000")
	f("policies: [{name: a, limit: 5, window: @}]", "60", "daily", "1 hour", "1w", "monthly", "minute", "7 days", "dya")
	f("dimensions: [{name: @, from: host}]", "API-Key")
	f("dimensions: [{name: a, from: @}]", "clientip", "heder:a", "heder", "hots:a", "host:a", "'client_ip:99'", "header")
	f("routes: [{name: a, respond: {}, match: {hosts: @}}]", "a.test", "'*.a.test'")
	f("routes: [{name: a, respond: {}, match: {methods: [@]}}]", "get", "GTE", "'a b'")
	f("routes: [{name: a, respond: {}, match: {path: @}}]", "a", "a/*", "/a/../b", "/a*")
	const proxied = "pools: [{name: p, demo: {}}]\nroutes: [{name: a, pool: p, "
	f(proxied+"rewrite: {method: @}}]", "post", "head", "trace", "HAED", "POTS")
	f(proxied+"rewrite: {strip_prefix: @}}]", "v1")
	f(proxied+"rewrite: {host: @}}]", "http://a/")
	f(proxied+"cache: {enabled: true, tags: @}}]", "a")
	f("jwt: {audience: api, jwks_url: @}", "a")
	f("tls: {acme: {enabled: false, directory: @}}", "a")
	f("tls: {acme: {enabled: false, email: @}}", "a")
	f("cluster: {enabled: false, bind: @}", "a")
}

// Where a message asks for more keys, adding them as it spells them makes the file fine.
func TestAdvisedKeysAreAccepted(t *testing.T) {
	fill := strings.NewReplacer("cert: …", "cert: testdata/pki/a.pem", "ca: …", "ca: testdata/pki/a.pem", "key: …", "key: testdata/pki/a.key",
		"url: …", "url: https://a.test", "…", "sixteen.letters.test")
	f := func(template string, alternatives ...string) {
		t.Helper()
		if !strings.Contains(template+alternatives[0], "listeners") {
			template = oneListener + template
		}
		said := faultsIn(strings.Replace(template, "@", "", 1)).Error()
		for _, advice := range alternatives {
			if again := faultsIn(strings.Replace(template, "@", fill.Replace(advice), 1)); again != nil || !strings.Contains(said, advice) {
				t.Errorf("%s\n\twith %s: %v", said, advice, again)
			}
		}
	}
	f("node: {}\n@", `listeners: [{name: web, address: ":8000"}]`)
	f("listeners: [{name: a, address: ':1', tls: true}]\n@", "tls: {certificates: [{cert: …, key: …}]}", "tls: {acme: {enabled: true, domains: […]}}")
	f("admin: {address: ':1', insecure: true, @}", "tokens: [{name: …, token: …, role: admin}]")
	f("admin: {address: ':1', tokens: [{name: a, token: 0123456789abcdef}], @}", "insecure: true")
	f("tls: {acme: {enabled: true, @}}", "domains: [api.example.com]")
	f("dimensions: [{name: a, from: cert:cn}]\n@", "tls: {client_auth: {mode: request, ca: …}}")
	f("dimensions: [{name: a, from: jwt:sub}]\n@", "jwt: {jwks_url: …, audience: …}")
	f("pools: [{name: a, @}]", `endpoints: [{address: "127.0.0.1:9001"}]`, "demo: {}")
	const pool, policy = "pools: [{name: a, endpoints: [{address: a:1}], ", "policies: [{name: a, limit: 5, "
	f(pool+"balance: maglev, @}]", "hash_on: ip")
	f(pool+"protocol: h2, @}]", "tls: {enabled: true}")
	f(pool+"tls: {server_name: a, @}}]", "enabled: true", "enabled: false")
	f(pool+"health: {active: {grpc: {}}}, @}]", "protocol: h2c")
	f(policy+"scope: strict}]\n@", `redis: {addresses: ["127.0.0.1:6379"]}`)
	f(policy+"algorithm: quota, @}]", "window: month")
	f(policy+"window: day, @}]", "algorithm: quota")
	f(policy+"timezone: Europe/Berlin, @}]", "algorithm: quota, window: day")
	f(policy+"granularity: 5, @}]", "algorithm: sliding_window")
	f(policy+"max_wait: 1s, @}]", "action: queue")
	f(policy+"action: queue, @}]", "max_wait: 500ms")
	f(policy+"dimensions: [customer]}]\nroutes: [{name: a, respond: {}, @}]", "auth: {require: [key]}")
	f("shaping: [{name: a, @}]", "download: 10MiB")
	f("backpressure: {concurrency: {min: 5, @}}", "algorithm: gradient")
	c := mustParse(t, "")
	if _, err := c.With(bodies(strings.TrimPrefix(policyBody.example, "use a value such as "))); err != nil {
		t.Error(err)
	}
	if _, err := ParseBackpressure([]byte(strings.TrimPrefix(pressureBody.example, "use a value such as "))); err != nil {
		t.Error(err)
	}
}

// Every correction in the corpus of faults, put where the wrong word stands, removes the fault.
func TestCorrectionsOfTheCorpus(t *testing.T) {
	correction := regexp.MustCompile(`"([^"]+)".*(?:did you mean (\S+)\?|: use "?([^" ]+)"?)$`)
	files, _ := filepath.Glob("testdata/faults/*.yaml")
	// Once the spelling of these is right, a second fault of the file shows.
	twoFaults := []string{"admin.address", "routes[2].fallback.pool", "backpressure.degrade[1].serve_stale"}
	followed := 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range faultsIn(string(data)) {
			m := correction.FindStringSubmatch(f.Message)
			if m == nil || slices.Contains(twoFaults, f.Path) {
				continue
			}
			lines := strings.Split(string(data), "\n")
			line := []rune(lines[f.Line-1])
			lines[f.Line-1] = string(line[:f.Col-1]) + strings.Replace(string(line[f.Col-1:]), m[1], m[2]+m[3], 1)
			again := faultsIn(strings.Join(lines, "\n"))
			if i := slices.IndexFunc(again, func(g Fault) bool {
				return g.Line == f.Line && g.Col == f.Col && g.Path == f.Path && !strings.Contains(g.Message, "twice")
			}); i >= 0 {
				t.Errorf("%s: %v\n\tfollowed: %v", file, f, again[i])
			}
			followed++
		}
	}
	if followed < 50 {
		t.Errorf("only %d corrections were found", followed)
	}
}

package config

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

const oneListener = "listeners: [{name: web, address: \":8000\"}]\n"

// savedForms returns text as various editors and shells save it.
func savedForms(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	little, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+crlf)))
	big, _ := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune("\ufeff"+crlf)))
	return map[string]string{"plain": text, "BOM": "\ufeff" + crlf, "CR": strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16LE": string(little), "UTF-16BE": string(big)}
}

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestConfigurationInEveryEncoding(t *testing.T) {
	for _, text := range []string{
		oneListener + "routes:\n- {name: a, respond: {body: \"é/😀\\t\\x7f\\N\"}}\n",
		"\t{\"listeners\"\n:\t[{\"name\":\"web\",\"address\":\":8000\",\"tls\":null}],\"routes\":[\n\t\t" +
			`{"name":"a","respond":{"status":200,"body":"é\/\ud83d\ude00\t` + "\x7f\u0085\"}}]}\n\t",
	} {
		for form, saved := range savedForms(text) {
			c, err := Parse("gw", []byte(saved), noEnv)
			if err != nil {
				t.Errorf("%s: %v", form, err)
				continue
			}
			if line, col := c.Pos("routes[0]"); c.Routes[0].Respond.Body != "é/😀\t\x7f\u0085" || line != 3 || col != 3 {
				t.Errorf("%s: %q at %d:%d", form, c.Routes[0].Respond.Body, line, col)
			}
		}
	}
	if _, err := Parse("gw", []byte("{\n\t\"a\": \"b\"\n\t\"c\": 1}"), noEnv); !strings.HasPrefix(fmt.Sprint(err), "gw:3:2: invalid JSON") {
		t.Errorf("a missing comma: %v", err)
	}
}

func TestSecretsInEveryEncoding(t *testing.T) {
	const token = "0123456789 abcdef"
	for form, saved := range savedForms(token + " \t\n") {
		env := map[string]string{"VALUE": saved, "FILE": "file:" + save(t, t.TempDir(), "token", saved) + "\r", "ZONE": "west\r"}
		c, err := Parse("gw", []byte(oneListener+`admin: {tokens: [{name: a, token: "${FILE}"}, {name: b, token: "${VALUE} "}]}
redis: {password: "${VALUE}"}
node: {zone: "${ZONE}"}`), func(name string) (string, bool) { return env[name], true })
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		if c.Admin.Tokens[0].Token != token || c.Admin.Tokens[1].Token != token+" " || c.Redis.Password != token || c.Node.Zone != "west" {
			t.Errorf("%s: a value was misread", form)
		}
		if w := c.Warnings(time.Now()).Error(); !strings.Contains(w, "tokens[1].token: no client") || !strings.Contains(w, "redis.password") {
			t.Errorf("%s: warnings %s", form, w)
		}
	}
}

const everyFile = oneListener + `node: {data_dir: data}
telemetry: {access_log: {output: page.html}}
admin: {cert: a.pem, key: a.key, tokens: [{name: a, token: "file:token"}]}
tls: {certificates: [{cert: a.pem, key: ./a.key}], client_auth: {mode: none, ca: a.pem}, acme: {enabled: false, ca_file: a.pem}}
jwt: {audience: api, jwks_file: jwks.json}
redis: {addresses: ["127.0.0.1:6379"], tls: true, ca: a.pem}
pools:
- {name: p, endpoints: [{address: "127.0.0.1:1"}], tls: {enabled: true, ca: a.pem, cert: a.pem, key: a.key}}
- {name: demo, demo: {file: page.html}}
routes:
- {name: a, match: {path: /a}, respond: {file: page.html}}
- {name: b, pool: p, fallback: {on: [breaker_open], respond: {file: page.html}}}
`

// saveEveryFile writes everyFile and all that it names to a new directory, and returns its path.
func saveEveryFile(t *testing.T, form string) string {
	dir := t.TempDir()
	for _, name := range []string{"a.pem", "a.key", "jwks.json", "page.html"} {
		data, err := os.ReadFile("testdata/pki/" + name)
		if err != nil {
			t.Fatal(err)
		}
		save(t, dir, name, savedForms(string(data))[form])
	}
	save(t, dir, "token", "beside the configuration")
	return save(t, dir, "gw.yaml", everyFile)
}

func TestEveryCertificateIsReadAndWarnedOf(t *testing.T) {
	for form := range savedForms("") {
		c, err := parseFile(saveEveryFile(t, form), noEnv)
		if err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		if w := c.Warnings(time.Now().AddDate(200, 0, 0)).Error(); strings.Count(w, "expired on") != strings.Count(everyFile, "a.pem") {
			t.Errorf("%s: %s", form, w)
		}
	}
}

func TestFilesBesideTheConfiguration(t *testing.T) {
	path, elsewhere := saveEveryFile(t, "plain"), t.TempDir()
	loadFrom := func(dir string) *Config {
		t.Chdir(dir)
		c, err := parseFile(path, noEnv)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	if c := loadFrom(elsewhere); c.Node.DataDir != "data" || c.Telemetry.AccessLog.Output != "page.html" {
		t.Error("an output has moved")
	}
	if loadFrom(elsewhere).Hash() != loadFrom(filepath.Dir(path)).Hash() {
		t.Error("the hash depends on the working directory")
	}
	save(t, elsewhere, "token", "in the working directory")
	if loadFrom(elsewhere).Admin.Tokens[0].Token != "in the working directory" {
		t.Error("the working directory does not come first")
	}
	_, err := Parse(path, []byte(oneListener+"jwt: {jwks_file: gone}"), noEnv)
	if !strings.Contains(fmt.Sprint(err), "file gone was not found in the working directory or in "+filepath.Dir(path)) {
		t.Errorf("a missing file: %v", err)
	}
}

func TestPastedTextIsRefusedWithTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"```yaml\n" + oneListener + "```\n":  "gw:1:1: found a Markdown fence",
		"node:\n  name:\u00a0a\n  zone: b\n": "gw:2:8: found a no-break space",
		"// exported\n{\"node\":{}}":         "gw:1:1: // comments",
		"{\n  // mine\n  \"node\": {}}":      "gw:2:3: // comments",
		"{\"node\": {\n//a\n\"zone\": 1}}":   "gw:2:1: // comments",
		"redis: {prefix: weir:}":             "gw:1:8: invalid YAML: the { that opens here",
	} {
		if got := faultsIn(text).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}

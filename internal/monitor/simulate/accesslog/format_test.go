package accesslog

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

var usual = []Field{IP, User, Method, Host, Path, Query, UserAgent, Header("X-Api-Key"), Dimension("tenant")}

// readText reads a log from standard input, and returns each record as text.
func readText(log string, o Options) (records []string, s *Summary, err error) {
	if o.Stdin = strings.NewReader(log); o.Want == nil {
		o.Want = usual
	}
	s, err = Read([]string{"-"}, o, func(r *Record) {
		values := bytes.TrimRight(bytes.Join(r.Values, []byte("|")), "|")
		records = append(records, fmt.Sprintf("%s %d %s", time.Unix(0, r.Time).UTC().Format("15:04:05.999"), r.Status, values))
	})
	return records, s, err
}

func sample(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var samples = []struct {
	file, format string
	requests, at int
	want         string
}{
	{"alb.log", "alb", 2, 0, "48.013 200 192.0.2.7||GET|api.example.com|/api/items|page=2|curl/8.0"},
	{"apache-combined.log", "combined", 8, 2, `51 404 127.0.0.1||GET||/q||My "App" \ 1.0`},
	{"apache-vhost_combined.log", "vhost_combined", 8, 4, "51 404 ::1||GET|localhost|/v6||six/1"},
	{"apigateway-clf.log", "apigateway", 1, 0, "48 200 192.0.2.7||GET||/api/items"},
	{"apigateway.json.log", "apigateway-json", 1, 0, "48 200 192.0.2.7||GET||/api/items"},
	{"caddy.log", "caddy", 7, 5, "56.225 200 127.0.0.1||POST|localhost|/api/orders||app/1|k-123"},
	{"cloudfront.log", "cloudfront", 1, 0, `48 200 192.0.2.7||GET|api.example.com|/api/items|page=2|My "App" 1.0`},
	{"common.log", "common", 8, 1, "48 200 127.0.0.1|ann [lee]|GET||/api/items/7"},
	{"envoy-json.log", "envoy-json", 2, 1, "48.022 200 2001:db8::7||POST||/api/orders||app/1"},
	{"envoy.log", "envoy", 3, 2, "48.022 429 203.0.113.7||POST|localhost|/api/orders||app/1"},
	{"haproxy-httplog.log", "haproxy", 8, 4, "53.366 200 ::1||GET||/v6"},
	{"kong-access.log", "kong", 1, 0, "48 200 192.0.2.7||GET||/api/items|page=2|curl/8.0"},
	{"kong-file-log.log", "kong-json", 1, 0, "48.013 200 192.0.2.7|shop|GET|localhost|/api/items|page=2|curl/8.0|k-123"},
	{"nginx-combined.log", "combined", 8, 3, "48 200 127.0.0.1||GET||/utf8||Café/1.0"},
	{"nginx-custom.log", "guessed", 8, 5, "48.022 200 127.0.0.1||POST||/api/orders"},
	{"nginx-json.log", "nginx-json", 8, 6, "48.023 400 127.0.0.1"},
	{"table.csv", "csv", 2, 1, `48.022 200 2001:db8::7||||/q,"x"||||globex`},
	{"table.jsonl", "json", 2, 1, "48 200 2001:db8::7||||/q||||globex"},
	{"traefik-clf.log", "traefik", 2, 1, `48 200 2001:db8::7|ann|GET||/q||My "App" \ 1.0`},
	{"traefik.json.log", "traefik-json", 1, 0, "48.013 200 192.0.2.7||GET|localhost|/api/items|page=2"},
	{"weir.log", "weir", 8, 0, "58.995 200 127.0.0.1||GET|localhost|/api/items|page=2|curl/8.0"},
}

func TestSamples(t *testing.T) {
	for _, c := range samples {
		for _, name := range []string{"", strings.Replace(c.format, "guessed", "auto", 1)} {
			got, s, err := readText(sample(t, c.file), Options{Format: name})
			if err != nil || len(got) != c.requests || s.Unread > 0 || s.Files[0].Format != c.format || got[c.at] != "16:19:"+c.want {
				t.Errorf("%s as %q: %q, %+v, %v", c.file, name, got, s, err)
			}
		}
	}
}

const (
	stamp    = "[18/Dec/2026:16:19:48 +0000]"
	line     = `192.0.2.7 - - ` + stamp + ` "GET /a?b HTTP/1.1" 200 3 "-" "curl"`
	lineRead = "16:19:48 200 192.0.2.7||GET||/a|b|curl"
	haproxy  = `192.0.2.7:1 [18/Dec/2026:17:19:48.5] web~ app/s1 0/0/1/0/1 200 125 - - ---- 1/1/0/0/0 0/0 {k#7C1|Caf#C3#A9} {x} "GET https://h/a HTTP/2.0"`
	weirLine = `{"time":"2026-12-18T16:19:48.013Z","proto":"HTTP/1.1","status":200,"duration_ms":900.0,"dimensions":{"tenant":"acme","ip":"10.0.0.0/8"},"charges":{"cost":9},"cost":5,"sample_rate":0.1}`
)

func mapping(pairs string) Options {
	o := Options{Map: map[string]string{}}
	for pair := range strings.SplitSeq(pairs, ",") {
		field, column, _ := strings.Cut(pair, "=")
		o.Map[field] = column
	}
	return o
}

func TestLines(t *testing.T) {
	for name, c := range map[string]struct {
		o         Options
		log, want string
	}{
		"syslog":        {Options{}, "Dec  8 16:19:48 web nginx: " + line, lineRead},
		"compose":       {Options{}, "web-1  | " + line, lineRead},
		"host in front": {Options{}, "example.com " + line, lineRead},
		"own messages":  {Options{}, "2026/12/18 16:19:48 [notice] 1#1: start\n" + line, lineRead},
		"more columns":  {Options{}, line + ` "k" 0.1`, lineRead},
		"short request": {Options{}, line + " 80 0.004 [a] []", lineRead},
		"long request":  {Options{}, strings.Replace(line, ":48", ":51", 1) + " 80 3.2 [a] []", lineRead},
		"traefik start": {Options{}, line + ` 1 "r" "u" 3200ms`, lineRead},
		"forwarded":     {mapping("ip=http_x_forwarded_for"), "10.0.0.1" + line[9:] + ` "192.0.2.7, 10.0.0.2"`, lineRead},
		"zone":          {Options{Location: time.FixedZone("", 3600)}, "Dec 18 17:19:48 lb haproxy[7]: " + haproxy, "16:19:48.5 200 192.0.2.7||GET||/a"},
		"captures":      {mapping("header:X-Api-Key=capture1,user_agent=capture2"), haproxy, "17:19:48.5 200 192.0.2.7||GET||/a||Café|k|1"},
		"weir": {Options{Want: []Field{Dimension("tenant"), Dimension("ip"), Cost, "proto"}},
			`{"time":"2026-12-18T16:19:47Z","level":"INFO","msg":"ready"}` + "\n" + weirLine, "16:19:48.013 200 acme|10.0.0.0/8|5|HTTP/1.1"},
		"mapped JSON": {mapping("time=at,tenant=a.b"), `{ "x": [{"y":"]"}], "at" : 1797610788013000, "a": {"b": "\ud83d\ude00\\"} }`, `16:19:48.013 0 ||||||||😀\`},
		"mapped CSV":  {mapping("time=at,ip=addr"), "at,addr\n1797610788,::1", "16:19:48 0 ::1"},
		"quoted CSV":  {Options{}, `"time","ip"` + "\n" + `"1797610788","::1"`, "16:19:48 0 ::1"},
		"spreadsheet": {Options{}, "Export\n\nDate;Time;Client IP;Tenant\n;;;\n2026-12-18;16:19:48,5; ::1 ;\"a;b\"", "16:19:48.5 0 ::1||||||||a;b"},
		"log_format": {Options{Format: "log_format x escape=default '$http_x_forwarded_for $msec ' # it's ours\n '$upstream_addr $host$uri$is_args$args \"${http_x_api_key}\" rt=$request_time';"},
			`192.0.2.7, 10.0.0.1 1797610791.200 a:1, b:2 : c:3 h/a?b "k" rt=3.200`, "16:19:48 0 192.0.2.7|||h|/a|b||k"},
		"log_format of JSON": {Options{Format: `log_format j escape=json '{"t":"$msec","r":{"k":"$http_x_api_key"},"d":$request_time}';`},
			`{"t":"1797610791.200","r":{"k":"k"},"d":3.2}`, "16:19:48 0 |||||||k"},
		"LogFormat": {Options{Format: `LogFormat "%h,%l,%t,%{ms}T,%^FB,%>s,\"%m\",\"%U\",\"%q\",\"%{User-agent}i\"" csv`},
			`192.0.2.7,-,` + stamp + `,3200,-,200,"GET","/a","?b","curl"`, lineRead},
		"strftime": {Options{Format: `%{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t %a %U%q`}, `18/Dec/2026 17:19:48.250 +0100 ::1 /a?b`, "16:19:48.25 0 ::1||||/a|b"},
		"Envoy": {Options{Format: `[%START_TIME%] %REQ(X-ENVOY-ORIGINAL-PATH?:PATH)% %DOWNSTREAM_REMOTE_ADDRESS% %REQ(X-API-KEY)%\n`},
			`[2026-12-18T16:19:48.013Z] /a [::1]:5 k`, "16:19:48.013 0 ::1||||/a|||k"},
		"API Gateway": {Options{Format: `$context.identity.sourceIp [$context.requestTime] $context.status`}, "::1 " + stamp + " 200", "16:19:48 200 ::1"},
	} {
		if got, s, err := readText(c.log, c.o); err != nil || len(got) != 1 || got[0] != c.want || s.Unread > 0 {
			t.Errorf("%s: got %q, %+v, %v; want %q", name, got, s, err, c.want)
		}
	}
}

func TestTimes(t *testing.T) {
	var c clock
	for _, s := range []string{"18/dec/2026:10:49:48 -0530", "2026-12-18 17:19:48+01", "2026/12/18 16:19:48 UTC", "2026-12-18T16:19:48", "1797610788000000000", "1.797610788e+09"} {
		if got, ok := c.parse([]byte(s)); !ok || got != 1797610788e9 {
			t.Errorf("%s: %d, %v", s, got, ok)
		}
	}
	for _, s := range []string{"", "31/Feb/2026:16:19:48", "18/Dez/2026:16:19:48", "01/02/2026 16:19:48", "2026-12-18 04:19:48 PM", "2026-12-18T24:19:48Z", "9999-12-18T16:19:48Z", "1.79761E+12", "20261218161948"} {
		if got, ok := c.parse([]byte(s)); ok {
			t.Errorf("%q is read as %d", s, got)
		}
	}
}

func formatOf(t testing.TB, log string) (*Format, [][]byte) {
	t.Helper()
	lines := linesOf([]byte(log))
	f, err := detect(lines, &Options{Want: usual})
	if err != nil {
		t.Fatal(err)
	}
	return f, lines
}

func TestAdvice(t *testing.T) {
	for file, want := range map[string]string{
		"common.log": "$http_x_key to nginx's log_format or %{x-key}i", "haproxy-httplog.log": "capture request header x-key", "envoy.log": "%REQ(X-KEY)%",
		"table.csv": "--map header:x-key=COLUMN (the log has time, ip,", "weir.log": "dimensions", "traefik.json.log": "names.x-key",
	} {
		if f, _ := formatOf(t, sample(t, file)); f.Has(Header("X-Key")) || !f.Has(IP) || !strings.Contains(f.Advice(Header("X-Key")), want) {
			t.Errorf("%s: %s", file, f.Advice(Header("X-Key")))
		}
	}
}

func TestLinesDoNotAllocate(t *testing.T) {
	for _, c := range samples {
		f, lines := formatOf(t, sample(t, c.file))
		var r Record
		if n := testing.AllocsPerRun(3, func() {
			for _, line := range lines {
				f.parse(line, &r)
			}
		}); n > 0 {
			t.Errorf("%s: %v allocations", c.file, n)
		}
	}
}

// FuzzParse detects a format in the first text, and reads both texts with it.
func FuzzParse(f *testing.F) {
	for _, c := range samples {
		f.Add(sample(f, c.file), sample(f, c.file), "")
	}
	f.Add(line, line, combined)
	f.Add(line, line, `%h %l %u %t "%r"`)
	f.Fuzz(func(t *testing.T, first, second, layout string) {
		format, err := detect(linesOf([]byte(first)), &Options{Format: layout, Want: usual})
		if err != nil {
			return
		}
		var r Record
		for _, line := range linesOf([]byte(first + second)) {
			if format.parse(line, &r) == request && (r.Time < 0 || r.Duration < 0 || len(r.Values) != len(usual)) {
				t.Errorf("%q: %+v", line, r)
			}
		}
	})
}

package accesslog

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func kinds(s *Summary) string {
	var all []string
	for _, w := range s.Warnings {
		all = append(all, w.Kind)
	}
	return strings.Join(all, " ")
}

func TestRealLogs(t *testing.T) {
	for pattern, want := range map[string][3]int{"sites.log.gz": {49101, 3643, 0}, "erddap/access.log*": {10479, 917, 5796}} {
		clients := map[string]bool{}
		s, err := Read([]string{"../testdata/" + pattern}, Options{Want: []Field{IP}}, func(r *Record) { clients[string(r.Values[0])] = true })
		if err != nil || [3]int{s.Requests, len(clients), s.Continued} != want || kinds(s) != "whole_seconds" {
			t.Errorf("%s: %d clients, %+v, %v", pattern, len(clients), s, err)
		}
	}
}

func zipped(s string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, s)
	_ = w.Close()
	return b.String()
}

func TestEncodings(t *testing.T) {
	two := line + "\r\n" + line + "\r\n"
	wide := "\xff\xfe" + strings.Join(strings.Split(two, ""), "\x00") + "\x00"
	for name, log := range map[string]string{
		"CRLF": two, "CR": line + "\r" + line, "BOMs": strings.Repeat("\ufeff"+line+"\n", 2), "UTF-16": wide, "packed UTF-16": zipped(wide),
		"joined archives": strings.Repeat(zipped(line+"\n"), 2), "hole": strings.Repeat("\x00", bufferSize+9) + two,
	} {
		if got, _, err := readText(log, Options{}); !slices.Equal(got, []string{lineRead, lineRead}) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// traffic returns JSON lines that are step seconds apart. In members, # stands for the line's number.
func traffic(from, to, step int, members string) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, `{"ts":%d.5,%s}`+"\n", 1797610788+i*step, strings.ReplaceAll(members, "#", fmt.Sprint(i)))
	}
	return b.String()
}

func TestWarnings(t *testing.T) {
	const client = `"ip":"c#"`
	log := traffic(0, 100, 30, client)
	for name, c := range map[string]struct {
		files    []string
		requests int
		want     string
	}{
		"rotated":     {[]string{traffic(100, 200, 30, client), zipped(log), ""}, 200, ""},
		"two servers": {[]string{log, traffic(0, 100, 30, `"ip":"d#"`)}, 200, ""},
		"copy":        {[]string{log, zipped(log)}, 100, "repeated"},
		"overlap":     {[]string{log, traffic(50, 150, 30, client)}, 200, "repeated"},
		"joined copy": {[]string{log + log}, 200, "repeated"},
		"sample rate": {[]string{weirLine}, 1, "sampled"},
		"gaps":        {[]string{traffic(1, 101, 1, `"RequestCount":#0`)}, 100, "sampled"},
		"no gaps":     {[]string{traffic(1, 101, 1, `"RequestCount":#,"sample_rate":1`)}, 100, ""},
		"hourly":      {[]string{traffic(0, 1001, 3600, client)}, 1001, "made_up_times"},
		"balancer":    {[]string{traffic(0, 100, 1, `"ip":"::1"`)}, 100, "one_address"},
		"no address":  {[]string{traffic(0, 100, 1, `"ip":"-"`)}, 100, "no_address"},
		"local time":  {[]string{haproxy}, 1, "no_zone"},
		"cut archive": {[]string{zipped(log) + zipped(log)[:15]}, 100, "truncated"},
		"long line":   {[]string{log + strings.Repeat("x", 2*bufferSize) + "\n" + traffic(100, 101, 30, client)}, 101, "unread"},
	} {
		dir := t.TempDir()
		for i, content := range c.files {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if s, err := Read([]string{dir}, Options{}, func(*Record) {}); err != nil || s.Requests != c.requests || kinds(s) != c.want {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
}

func TestUnreadLines(t *testing.T) {
	_, s, err := readText(line+"\n\n\x1b[2Joops\n"+line[:50]+"\n"+line, Options{})
	if err != nil || s.Share() != 0.5 || s.Examples[0] != (Example{"standard input", 3, "?[2Joops"}) {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestMemberAfterManyOthers(t *testing.T) {
	log := traffic(0, 3*maxMembers, 1, `"headers":{"h#":"x"}`) + traffic(0, 1, 1, `"headers":{"X-Api-Key":"k"}`)
	if got, _, err := readText(log, Options{}); err != nil || !strings.HasSuffix(got[len(got)-1], "|k") {
		t.Errorf("the last line lacks its key: %v", err)
	}
}

func TestErrors(t *testing.T) {
	for _, c := range []struct {
		o         Options
		log, want string
	}{
		{Options{}, "", "no requests"},
		{Options{}, "time,ip\n", "no requests"},
		{Options{}, "hello", "unknown log format"},
		{Options{}, `[{"ts":1}]`, "one object per line"},
		{Options{}, "BZh91AY", "bzcat"},
		{Options{}, "\x1f\x8b\x08", "truncated or damaged"},
		{Options{}, `{"at":1}`, "--map time=COLUMN (the log has at)"},
		{Options{}, "time,ip\n01/02/2026 10:00,::1", "01/02/2026"},
		{Options{Format: "ngnix"}, line, "use one of alb,"},
		{Options{Format: "envoy"}, line, "no line matches"},
		{Options{Format: "$remote_addr"}, line, "add $msec"},
		{Options{Format: "$a$msec $b"}, line, "$a$msec, which can't be split"},
		{mapping("ip=addr"), line, "no such column"},
		{mapping("ip=addr"), weirLine, "no such column"},
		{Options{Begin: func(string, *Format) error { return io.ErrClosedPipe }}, line, "closed pipe"},
	} {
		if _, _, err := readText(c.log, c.o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.log, err, c.want)
		}
	}
	if _, err := Read([]string{"testdata/none*"}, Options{}, nil); err == nil {
		t.Error("a glob without matches is accepted")
	}
}

// BenchmarkRead reports the time for a line, with detection and warnings.
func BenchmarkRead(b *testing.B) {
	z, err := gzip.NewReader(strings.NewReader(sample(b, "../../testdata/sites.log.gz")))
	if err != nil {
		b.Fatal(err)
	}
	sites, _ := io.ReadAll(z)
	for name, log := range map[string]string{"combined": string(sites), "weir": sample(b, "weir.log"), "caddy": sample(b, "caddy.log"), "haproxy": sample(b, "haproxy-httplog.log")} {
		b.Run(name, func(b *testing.B) {
			log, lines := strings.Repeat(log, 50<<20/len(log)), 0
			for b.Loop() {
				if _, err := Read([]string{"-"}, Options{Stdin: strings.NewReader(log), Want: []Field{IP, Path, UserAgent}}, func(*Record) { lines++ }); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(lines), "ns/line")
		})
	}
}

func TestDetailsEqualWantedFields(t *testing.T) {
	const short = `10.0.0.1 - - [18/Dec/2026:16:19:48 +0000] "GET /a HTTP/1.1" 200 5`
	mixed := strings.Repeat(short+` "-" "curl/8"`+"\n", 20) + short + "\n"
	fields := []Field{Path, UserAgent}
	for _, log := range []string{"-", "../testdata/erddap/access.log*"} {
		var wanted, details []string
		_, err := Read([]string{log}, Options{Want: fields, Stdin: strings.NewReader(mixed)}, func(r *Record) {
			wanted = append(wanted, string(r.Values[0]), string(r.Values[1]))
		})
		_, errDetails := Read([]string{log}, Options{Details: fields, Stdin: strings.NewReader(mixed)}, func(r *Record) {
			details = append(details, string(r.Detail(0)), string(r.Detail(1)))
		})
		if err != nil || errDetails != nil || !slices.Equal(wanted, details) {
			t.Errorf("%s: the values differ: %v, %v", log, err, errDetails)
		}
	}
}

package accesslog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

const (
	common    = `$remote_addr $_ $remote_user [$time_local] "$request" $status $body_bytes_sent`
	combined  = common + ` "$http_referer" "$http_user_agent"`
	afterUser = ` [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"`

	sampleLines = 100 // judge the formats
	maxPrefix   = 8   // words; RFC 5424's header has 7
)

// layouts are the built-in text formats. A layout stands before those that also match its lines.
var layouts = []struct{ name, layout string }{
	{"vhost_combined", `$host:$server_port ` + combined},
	{"host_before_time", `$remote_addr $_ $remote_user $host` + afterUser},
	{"host_after_address", `$remote_addr $host $_ $remote_user` + afterUser},
	{"lighttpd", `$remote_addr $host $remote_user` + afterUser},
	{"ingress-nginx", combined + ` $request_length $request_time [$proxy_upstream_name]`},
	{"traefik", combined + ` $RequestCount "$router" "$_" ${duration_ms}ms`},
	{"kong", combined + ` kong_request_id: `},
	{"nginx-main", combined + ` "$http_x_forwarded_for"`},
	{"combined", combined},
	{"common", common},
	{"apigateway", `$remote_addr $caller $user [$start_time]"$request" $status $bytes_sent`},
	{"haproxy", `$client_and_port [$start_time] $frontend $backend/$server $_/$_/$_/$_/$duration_ms $status $bytes_sent $captures "$request"`},
	{"envoy", `[$start_time] "$request" $status $flags $bytes_received $bytes_sent $duration_ms $_ "$http_x_forwarded_for" "$http_user_agent" "$http_x_request_id" "$host"`},
	{"alb", `$_ $time $elb $client_and_port $target $_ $duration_s $_ $status $_ $bytes_received $bytes_sent "$request" "$http_user_agent" $_ "$_" "$_" "$_" $_ $start_time `},
}

// Formats returns the names that Options.Format accepts.
func Formats() []string {
	names := []string{"auto", "nginx", "apache", "csv", "cloudfront", "w3c", "json", "jsonl"}
	for _, l := range layouts {
		names = append(names, l.name)
	}
	for _, d := range dialects {
		names = append(names, d.name)
	}
	slices.Sort(names)
	return names
}

func builtIn(name, layout string, o *Options) *Format {
	f := newPattern(name, layout, o)
	switch name {
	case "traefik":
		f.ends = false
	case "alb":
		f.columns = append(f.columns, column{meaning: meaning{field: Host, rank: 1, cut: hostOf}, cell: f.named("request")[0].cell})
	case "haproxy":
		f.mark = '#'
		for n := range 8 {
			f.addColumns(fmt.Sprint("capture", n+1), f.named("captures")[0].cell, capture(n))
		}
	}
	return f
}

// candidates returns the formats that the options allow for a file that starts with these lines.
func candidates(lines [][]byte, o *Options) ([]*Format, error) {
	name := cmp.Or(strings.ToLower(o.Format), "auto")
	if !slices.Contains(Formats(), name) {
		f, err := pasted(o)
		return []*Format{f}, err
	}
	all := []*Format{newJSON(o)}
	for _, l := range layouts {
		if name == l.name || name == "auto" || (name == "nginx" || name == "apache") && strings.Contains(l.layout, common) {
			all = append(all, builtIn(l.name, l.layout, o))
		}
	}
	for _, header := range lines[:min(len(lines), 10)] { // titles may stand above it
		for _, separator := range []byte("\t,;| ") {
			if f := newTable(header, separator, o); f != nil && header[0] != '{' {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

var errNoRequests = errors.New("no requests")

// detect returns the format of a file that starts with these lines, none of which is empty.
func detect(lines [][]byte, o *Options) (*Format, error) {
	all, err := candidates(lines, o)
	if err != nil {
		return nil, err
	}
	var sample [][]byte
	for i := 0; i < len(lines); i++ {
		if !isNoise(lines[i]) {
			sample = append(sample, lines[i])
			i += len(lines) / sampleLines
		}
	}
	if len(sample) == 0 {
		return nil, errNoRequests
	}
	auto := o.Format == "" || o.Format == "auto"
	f := choose(all, sample, auto)
	if f == nil && auto {
		f = choose(guesses(sample, o), sample, true)
	}
	switch last := all[len(all)-1]; {
	case f == nil && last.header != "" && len(sample) == 1:
		return nil, errNoRequests
	case f == nil:
		return nil, undetected(all, sample, o)
	case f.Open:
		f.learn(lines)
	case f.named("time_local") != nil && slices.Contains(Formats(), f.Name):
		f.pattern.needed = f.named("status")[0].cell + 1 // servers mix the common format and its extensions in one file
		f.skipTail()
	}
	return f, f.survey(sample)
}

// choose returns the first format that reads about as many lines as any other, or nil.
func choose(all []*Format, sample [][]byte, wary bool) (best *Format) {
	var r Record
	most, bestPrefix := 0, 0
	for prefix := 0; prefix <= maxPrefix && most*2 < len(sample); prefix++ {
		for _, f := range all {
			f.prefix = prefix
			n := 0
			for _, line := range sample {
				if f.parse(line, &r) != unread && (f.pattern == nil || f.plausible(line, wary)) {
					n++
				}
			}
			if n > most+most/10 && (prefix == 0 || f.header == "") {
				best, most, bestPrefix = f, n, prefix
			}
		}
	}
	if best != nil {
		best.prefix = bestPrefix
	}
	return best
}

var (
	hostName = regexp.MustCompile(`^[\w.-]*$`)
	domain   = regexp.MustCompile(`^(?:localhost|[\w-]+(?:\.[\w-]+)*\.[a-zA-Z][\w-]*)(?::\d+)?$`)
)

// plausible reports whether the values of the current line seem to be in the right cells.
func (f *Format) plausible(line []byte, wary bool) bool {
	client, user := f.value(f.client), f.value(f.find(User))
	if bytes.HasSuffix(user, []byte(" -")) || hasPrefix(user, "- ") || bytes.Contains(user, []byte(" - ")) || bytes.Contains(client, []byte(" ")) {
		return false
	}
	if !isAddress(client) && slices.ContainsFunc(firstWords(line, f.prefix), isAddress) { // the prefix has taken the client
		return false
	}
	if hasBareHost(f.Name) && !(isAddress(client) && isHost(f.value(f.find(Host)))) {
		return false
	}
	if f.Name == "vhost_combined" && f.value(f.named("server_port")) == nil { // a syslog tag also ends in a colon
		return false
	}
	if f.Name == "nginx-main" && wary { // its last cell could be any header
		if forwarded := address(f.value(f.find(Forwarded))); len(forwarded) > 0 && !isAddress(forwarded) {
			return false
		}
	}
	return !wary || isAddress(client) || hostName.Match(client)
}

func firstWords(line []byte, n int) [][]byte {
	words := bytes.Fields(line[:min(len(line), 512)])
	return words[:min(len(words), n)]
}

// hasBareHost reports whether nothing but its looks sets a layout's host apart from a user.
func hasBareHost(layout string) bool {
	return strings.HasPrefix(layout, "host_") || layout == "lighttpd"
}

func isHost(b []byte) bool { return domain.Match(b) || isAddress(b) }

func isAddress(b []byte) bool {
	_, err := netip.ParseAddr(string(b))
	return err == nil
}

var token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\[[^\]]*\]|[^\s,|="\[]+=?`)

// guesses derives layouts from lines that show an address, a time, a request line and a status. Other values become col1, col2 and so on.
func guesses(sample [][]byte, o *Options) (all []*Format) {
	for _, line := range sample[:min(len(sample), 5)] {
		found, n := map[string]bool{}, 0
		host := "" // the column that looks like one
		layout := token.ReplaceAllStringFunc(string(line), func(s string) string {
			if strings.HasSuffix(s, "=") {
				return s
			}
			opening, v, closing := "", []byte(s), ""
			if s[0] == '"' || s[0] == '[' {
				opening, v, closing = s[:1], v[1:len(v)-1], s[len(s)-1:]
			}
			n++
			name := ""
			switch {
			case isAddress(address(v)):
				name = "remote_addr"
			case moment.starts(v):
				name = "time"
			case byteAt(targetOf(v), 0) == '/':
				name = "request"
			case len(v) == 3 && digits(v) >= 100 && digits(v) < 600 && found["request"]:
				name = "status"
			}
			if name == "" || found[name] {
				name = fmt.Sprint("col", n)
			}
			if host == "" && !found["request"] && domain.Match(v) {
				host = name
			}
			found[name] = true
			return opening + "${" + name + "}" + closing
		})
		if found["remote_addr"] && found["time"] && found["status"] && n < maxMembers {
			f := newPattern("guessed", layout, o)
			if host != "" {
				f.columns = append(f.columns, column{meaning: meaningOf("host"), cell: f.named(host)[0].cell})
			}
			all = append(all, f)
		}
	}
	return all
}

// undetected explains why no format reads the sample.
func undetected(all []*Format, sample [][]byte, o *Options) error {
	line := excerpt(sample[len(sample)/2])
	if first := sample[0]; string(first) == "{" || hasPrefix(first, "[{") {
		return errors.New("JSON logs must have one object per line: convert the file with jq -c '.[]' for an array, or with jq -c . otherwise")
	}
	for _, f := range all {
		f.prefix = 0
		switch {
		case f.pattern != nil || len(f.cells) == 0:
		case len(f.time) == 0:
			return fmt.Errorf("cannot find the time column: specify it with --map time=COLUMN (the log has %s)", f.names())
		case f.parse(sample[len(sample)/2], new(Record)) == unread && len(f.flaws) > 0:
			return fmt.Errorf("%s. Example row: %s", f.flaws[0], line)
		default:
			return fmt.Errorf("no row matches the columns and has a time such as 2026-12-18T16:19:48Z or a Unix time: "+
				"convert the times, or specify their column with --map time=COLUMN. Example row: %s", line)
		}
	}
	if o.Format != "" {
		return fmt.Errorf("no line matches --format: correct it, or omit it to auto-detect the format. Example line: %s", line)
	}
	return fmt.Errorf("unknown log format: pass the server's log_format or LogFormat line with --format, or "+
		"specify the columns with --map time=COLUMN,ip=COLUMN. The first line is: %s", excerpt(sample[0]))
}

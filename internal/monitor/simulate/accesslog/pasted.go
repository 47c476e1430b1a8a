package accesslog

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"strings"
)

var (
	directive      = regexp.MustCompile(`^(?i:log_format\s+\S+(?:\s+escape=\w+)?|LogFormat|CustomLog\s+\S+)\s+`)
	quotedPiece    = regexp.MustCompile(`(?s)'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"|#[^\n]*`)
	apacheVariable = regexp.MustCompile(`%[<>!\d,]*(?:\{([^}]*)\})?[<>]?(\^\w\w|[a-zA-Z%])`)
	envoyVariable  = regexp.MustCompile(`%([A-Z_]{3,})(?:\(([^)]*)\))?(?::\d+)?%`)
	jsonMember     = regexp.MustCompile(`"([^"]+)"\s*:\s*(?:\{|"?\[?` + variable.String() + `)|\}`)

	configEscapes = strings.NewReplacer(`\"`, `"`, `\'`, `'`, `\t`, "\t", `\n`, "", `\\`, `\`, "\\\n", "", "\\\r\n", "")
	joinedPairs   = strings.NewReplacer("$uri$is_args$args", "$request_uri", "$uri$is_args$query_string", "$request_uri", "%U%q", "${request_uri}",
		".%{msec_frac}t %{%z}t", "", ".%{usec_frac}t %{%z}t", "", ".%{msec_frac}t%{%z}t", "", ".%{usec_frac}t%{%z}t", "",
		".%{msec_frac}t", "", ".%{usec_frac}t", "") // the time before them takes them in
)

// apacheNames translates Apache's directives, with their argument if it matters.
var apacheNames = map[string]string{
	"a": "client_ip", "ca": "remote_ip", "h": "remote_addr", "u": "remote_user", "r": "request", "s": "status", "m": "request_method",
	"U": "uri", "q": "args", "v": "server_name", "V": "host", "p": "server_port", "b": "body_bytes_sent", "B": "body_bytes_sent",
	"O": "bytes_sent", "I": "request_length", "D": "duration_us", "T": "duration_s", "sT": "duration_s", "msT": "duration_ms", "usT": "duration_us",
}

// pasted compiles a format from a server's configuration, with or without the directive around it.
func pasted(o *Options) (*Format, error) {
	name, layout := "nginx", joinedPairs.Replace(unquote(o.Format))
	switch {
	case envoyVariable.MatchString(layout):
		name, layout = "envoy", envoyVariable.ReplaceAllStringFunc(layout, fromEnvoy)
	case variable.MatchString(o.Format):
	case apacheVariable.MatchString(layout):
		name, layout = "apache", apacheVariable.ReplaceAllStringFunc(layout, fromApache)
	default:
		return nil, fmt.Errorf("--format %q is unknown: use one of %s, or paste a log_format or LogFormat line in single quotes", o.Format, strings.Join(Formats(), ", "))
	}
	if strings.HasPrefix(layout, "{") && name != "apache" && jsonMember.MatchString(layout) {
		return pastedJSON(layout, *o), nil
	}
	layout, lost := skipJoined(layout)
	f := newPattern(name+"-custom", layout, o)
	f.joined = lost
	if !f.Has(Time) {
		return nil, fmt.Errorf("--format has no timestamp field: %s", f.Advice(Time))
	}
	return f, nil
}

// unquote returns the layout within a directive.
func unquote(line string) string {
	line = strings.TrimSpace(line)
	layout := directive.ReplaceAllString(line, "")
	if strings.HasPrefix(layout, "'") || strings.HasPrefix(layout, `"`) && (layout != line || strings.Contains(layout, `\"`)) {
		pieces := quotedPiece.FindAllStringSubmatch(layout, -1)
		layout = ""
		for _, piece := range pieces {
			layout += piece[1] + piece[2]
		}
	} else if layout != line {
		layout = strings.TrimSuffix(layout, ";")
	}
	return strings.TrimSpace(configEscapes.Replace(layout))
}

// pastedJSON maps each member to the variable that fills it.
func pastedJSON(layout string, o Options) *Format {
	members := map[string]string{}
	parents := []string{""}
	for _, m := range jsonMember.FindAllStringSubmatch(layout, -1) {
		switch path, name := parents[len(parents)-1]+m[1], m[2]+m[3]+m[4]; {
		case name != "":
			members[name] = path
		case m[1] != "":
			parents = append(parents, path+".")
		default:
			parents = parents[:max(1, len(parents)-1)]
		}
	}
	maps.Copy(members, o.Map)
	o.Map = members
	f := newJSON(&o)
	f.ends = true
	return f
}

func fromApache(s string) string {
	m := apacheVariable.FindStringSubmatch(s)
	argument, letter := m[1], m[2]
	switch {
	case letter == "%":
		return "%"
	case letter == "t" && argument == "":
		return "[${apache_time}]"
	case letter == "t" && strings.HasPrefix(argument, "end:"):
		return "${time}"
	case letter == "t" && !strings.HasSuffix(argument, "_frac"):
		return "${start_time}"
	case letter == "i":
		return "${http_" + argument + "}"
	case letter == "C":
		return "${cookie_" + argument + "}"
	case letter == "o":
		return "${sent_http_" + argument + "}"
	}
	return "${" + cmp.Or(apacheNames[argument+letter], argument, "_") + "}"
}

func fromEnvoy(s string) string {
	m := envoyVariable.FindStringSubmatch(strings.ToUpper(s))
	name, argument := strings.ToLower(m[1]), strings.ToLower(m[2])
	switch _, pseudo, isPseudo := strings.Cut(argument, ":"); {
	case name == "duration":
		name = "duration_ms"
	case name == "req" && isPseudo:
		name = pseudo
	case name == "req":
		name = "http_" + argument
	}
	return "${" + name + "}"
}

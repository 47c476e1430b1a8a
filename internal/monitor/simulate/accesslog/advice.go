package accesslog

import (
	"cmp"
	"fmt"
	"strings"
)

// variables holds nginx's variable and Apache's directive for each field, or for each kind of field with NAME for its name.
var variables = map[Field][2]string{
	IP: {"$remote_addr", "%a"}, User: {"$remote_user", "%u"}, Method: {"$request_method", "%m"}, Host: {"$host", "%V"},
	Path: {"$request_uri", "%U"}, Query: {"$args", "%q"}, Status: {"$status", "%>s"}, Time: {"$msec", "%t"},
	Duration: {"$request_time", "%D"}, BytesIn: {"$request_length", "%I"}, BytesOut: {"$body_bytes_sent", "%B"},
	"header": {"$http_NAME", "%{NAME}i"}, "cookie": {"$cookie_NAME", "%{NAME}C"},
}

// Advice says how to get a field into logs of this format.
func (f *Format) Advice(field Field) string {
	kind, name, _ := strings.Cut(string(field), ":")
	mapping := fmt.Sprintf("--map %s=COLUMN (the log has %s)", strings.TrimPrefix(string(field), "dimension:"), f.names())
	v, known := variables[Field(kind)]
	nginx, apache := strings.Replace(v[0], "NAME", strings.ReplaceAll(name, "-", "_"), 1), strings.Replace(v[1], "NAME", name, 1)
	server, _, _ := strings.Cut(f.Name, "-")
	switch {
	case field == "request.json":
		return "access logs don't contain bodies, so try the policy in shadow mode"
	case f.joined[field] != "":
		return fmt.Sprintf("the value is part of %s, which can't be split: add a space between the variables in the log format", f.joined[field])
	case server == "weir":
		return `record the log while a policy uses that dimension, for example in shadow mode: weir then logs the value under "dimensions". ` +
			"If telemetry.access_log.fields logs it, pass " + mapping
	case server == "haproxy" && (kind == "header" || field == Host):
		return fmt.Sprintf(`add "capture request header %s len 128" to the frontend, and pass --map %s=capture1 if it is the first capture`, cmp.Or(name, kind), field)
	case server == "envoy" && kind == "header":
		return fmt.Sprintf("add %%REQ(%s)%% to Envoy's format, then pass that format with --format, or %s", strings.ToUpper(name), mapping)
	case server == "traefik" && kind == "header":
		return fmt.Sprintf("set Traefik's accessLog.format to json and accessLog.fields.headers.names.%s to keep", name)
	case !known, server == "alb", server == "cloudfront", server == "w3c", server == "apigateway", server == "haproxy", server == "envoy":
		return "add the value to the log, and specify its column with " + mapping
	case f.pattern == nil, server == "guessed":
		return fmt.Sprintf("add the value to the log (%s in nginx), or specify its column with %s", nginx, mapping)
	}
	return fmt.Sprintf("add %s to nginx's log_format or %s to Apache's LogFormat, and pass that line with --format", nginx, apache)
}

// names lists the columns for a message.
func (f *Format) names() string {
	var names []string
	for _, c := range f.columns {
		if c.name != "" {
			names = append(names, c.name)
		}
	}
	return excerpt([]byte(strings.Join(names, ", ")))
}

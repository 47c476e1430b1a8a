package config

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"
)

var metricPattern = regexp.MustCompile(`^(weir|go|process|\*)[a-z0-9_*]*$`)

func (k *checker) checkInflux() {
	const at = "telemetry.influx."
	c := &k.c.Telemetry.Influx
	if c.URL != "" {
		k.report(at+"url", influxURLProblem(c))
	}
	switch {
	case c.Token != "" && c.Username != "":
		k.fault(at+"token", "`token` and `username` are both set: remove one")
	case c.Password != "" && c.Username == "":
		k.fault(at+"username", "is missing: a password requires a username")
	case !httpguts.ValidHeaderFieldValue(string(c.Token)):
		k.fault(at+"token", "contains a control character: put the token on one line")
	}
	k.checkOutboundHeaders(at, c.Headers, c.Token != "" || c.Username != "")
	k.checkClientTLS(at, c.CA, c.Cert, c.Key, c.ServerName)
	for key, patterns := range map[string][]string{"metrics": c.Metrics, "exclude": c.Exclude} {
		for i, pattern := range patterns {
			if !metricPattern.MatchString(pattern) {
				k.fault(fmt.Sprintf("%s%s[%d]", at, key, i), "%s matches no metric: use a name from /metrics, or a pattern such as weir_http_*", quote(pattern))
			}
		}
	}
	taken := map[string]bool{"gateway": true, "zone": k.c.Node.Zone != "", "time": true, "field": true}
	for i, tag := range c.Tags {
		if taken[tag.Name] || strings.HasPrefix(tag.Name, "_") {
			k.fault(fmt.Sprintf("%stags[%d].name", at, i), "%s is in use, or reserved by InfluxDB: choose another name", quote(tag.Name))
		}
		taken[tag.Name] = true
	}
}

// influxURLProblem never quotes the URL, which may hold a password.
func influxURLProblem(c *Influx) string {
	switch u, err := url.Parse(c.URL); {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", len(u.Path) < 2:
		return "is not an InfluxDB write URL: use http://HOST:8086/write?db=NAME, or http://HOST:8086/api/v2/write?org=ORG&bucket=NAME for InfluxDB 2"
	case u.User != nil, u.Query().Has("p"):
		return "the URL contains credentials: move them to `username` and `password`, or to `token`"
	case u.Query().Has("precision") && !strings.HasPrefix(u.Query().Get("precision"), "n"):
		return "weir writes timestamps in nanoseconds: remove the `precision` parameter from the URL"
	case u.Scheme == "http":
		return plainURLProblem(c.CA, c.Cert, c.ServerName)
	}
	return ""
}

package config

import (
	"fmt"
	"slices"
	"strings"
)

// foreignKey gives weir's key for names that nginx, Envoy, Kong or Traefik use. The names only improve error messages.
type foreignKey struct {
	sections string // places where users write the names, separated by spaces; "top" is the top level
	names    string // separated by spaces; letter case, - and _ don't matter
	key      string // path of weir's key
	value    string // example
}

var foreignKeys = []foreignKey{
	{"top", "upstream upstreams clusters services backends", "pools", `[{name: api, endpoints: [{address: "10.0.0.9:3000"}]}]`},
	{"top", "listen servers entry_points", "listeners", `[{name: web, address: ":8000"}]`},
	{"top", "routers locations", "routes", "[{name: api, pool: api}]"},
	{
		"top listeners routes", "rate_limit rate_limits rate_limiting limit_req limits",
		"policies", "[{name: per-client, dimensions: [ip], limit: 100, window: 1m}]",
	},
	{"top listeners", "set_real_ip_from trusted_ips", "trusted_proxies", "[10.0.0.0/8]"},
	{"top", "consumers", "customers", "[{name: acme}]"},
	{"top", "access_log", "telemetry.access_log.output", "access.log"},

	{"listeners", "listen port bind host", "listeners.address", `":8000"`},
	{"listeners", "ssl", "listeners.tls", "true"},
	{
		"listeners tls", "tls cert key cert_file key_file ssl_certificate ssl_certificate_key",
		"tls.certificates", "[{cert: cert.pem, key: key.pem}]",
	},
	{"tls.certificates", "cert_file certificate ssl_certificate certificate_chain", "tls.certificates.cert", "cert.pem"},
	{"tls.certificates", "key_file private_key ssl_certificate_key", "tls.certificates.key", "key.pem"},

	{"routes routes.match", "path paths path_prefix prefix location rule", "routes.match.path", "/api/*"},
	{"routes routes.match", "host hosts domains server_name", "routes.match.hosts", "[api.example.com]"},
	{"routes", "method methods", "routes.match.methods", "[GET]"},
	{"routes", "upstream cluster service backend proxy_pass", "routes.pool", "api"},
	{"routes", "pool pools weighted weighted_clusters backends", "routes.split", "[{pool: v1, weight: 9}, {pool: v2, weight: 1}]"},
	{"routes routes.rewrite", "strip_prefix strip_path", "routes.rewrite.strip_prefix", "/api"},
	{"routes routes.rewrite", "add_prefix", "routes.rewrite.prefix", "/v2"},
	{"routes routes.rewrite", "prefix_rewrite", "routes.rewrite", "{strip_prefix: /api, prefix: /v2}"},
	{"routes routes.rewrite", "host_rewrite host_rewrite_literal preserve_host", "routes.rewrite.host", "api.internal"},
	{"routes routes.rewrite", "proxy_redirect", "routes.rewrite.fix_location", "true"},
	{"routes", "proxy_set_header request_headers request_headers_to_add", "routes.request.set", "[{name: X-Env, value: prod}]"},
	{"routes", "add_header response_headers response_headers_to_add", "routes.response.add", "[{name: X-Env, value: prod}]"},
	{"routes", "return direct_response", "routes.respond", "{status: 200, body: ok}"},
	{"routes", "policy policies", "policies.routes", "[api]"},
	{"routes pools", "read_timeout proxy_read_timeout", "routes.timeout", "60s"},
	{"routes routes.retry", "retries num_retries max_retries retry_policy", "routes.retry.attempts", "3"},
	{"routes", "client_max_body_size max_body_size", "routes.body", "50MiB"},
	{"routes", "gzip compression", "routes.compress.enabled", "true"},

	{"pools", "servers targets hosts backends url address load_assignment", "pools.endpoints", `[{address: "10.0.0.9:3000"}]`},
	{"pools.endpoints", "url host port target server", "pools.endpoints.address", `"10.0.0.9:3000"`},
	{"pools", "lb_policy algorithm strategy load_balancer load_balancing", "pools.balance", "round_robin"},
	{"pools routes pools.health", "health_check health_checks path", "pools.health.active.path", "/healthz"},
	{"pools.health.active", "unhealthy_threshold", "pools.health.active.fall", "3"},
	{"pools.health.active", "healthy_threshold", "pools.health.active.rise", "2"},
	{"pools pools.health pools.endpoints", "outlier_detection max_fails", "pools.health.passive.consecutive_failures", "5"},
	{"top pools routes", "circuit_breaker", "pools.breaker.failure_threshold", "5"},
	{
		"pools routes pools.endpoints pools.connections", "max_concurrency max_conns max_connections max_requests circuit_breakers",
		"pools.connections.max", "32",
	},
	{"pools pools.retry", "retries num_retries max_retries retry_policy", "pools.retry.attempts", "3"},
	{"pools pools.timeout", "connect_timeout proxy_connect_timeout connect", "pools.connections.dial_timeout", "1s"},
	{"pools.retry", "retry_on", "pools.retry.on", "[connect, reset]"},
	{"pools", "keepalive", "pools.connections.idle", "32"},
	{"pools", "sticky", "pools.affinity_cookie", "{}"},
	{"pools", "http2 http2_protocol_options", "pools.protocol", "h2c"},

	{"policies", "dry_run limit_req_dry_run shadow shadow_mode", "policies.mode", "shadow"},
	{"policies", "rate average requests requests_per_unit", "policies.limit", "100"},
	{"policies", "period unit interval second minute hour", "policies.window", "1m"},
	{"policies", "max_concurrency limit_conn in_flight_req", "policies.algorithm", "concurrency"},
	{"policies", "key by limit_by source_criterion", "policies.dimensions", "[ip]"},
}

// remarks end the advice for keys that their example doesn't explain.
var remarks = map[string]string{
	"tls.certificates": ", and `tls: true` in the listener",
	"retry.attempts":   ", which includes the first attempt",
	"rewrite.host":     "; by default, the client's Host is kept",
}

// entryKinds names the entries of the lists in which a foreignKey's key can be.
var entryKinds = []struct{ list, entry string }{
	{"pools.endpoints", "an endpoint"},
	{"tls.certificates", "a certificate"},
	{"listeners", "a listener"},
	{"routes", "a route"},
	{"pools", "a pool"},
	{"policies", "a policy"},
}

// findForeignKey returns the row for a name in a section, such as routes.match, or nil.
func findForeignKey(section, name string) *foreignKey {
	isName := func(known string) bool { return strings.EqualFold(withoutSeparators(known), withoutSeparators(name)) }
	for i := range foreignKeys {
		row := &foreignKeys[i]
		if slices.Contains(strings.Fields(row.sections), section) && slices.ContainsFunc(strings.Fields(row.names), isName) {
			return row
		}
	}
	return nil
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "").Replace

// place returns the list in whose entries the key is, words for that, and the key's path from there.
func (k *foreignKey) place() (list, where, path string) {
	for _, kind := range entryKinds {
		if rest, ok := strings.CutPrefix(k.key, kind.list+"."); ok {
			return kind.list, "in " + kind.entry, rest
		}
	}
	return "top", "at the top level", k.key
}

// example returns the YAML that sets the key at its place.
func (k *foreignKey) example() string {
	_, _, path := k.place()
	return strings.ReplaceAll(path, ".", ": {") + ": " + k.value + strings.Repeat("}", strings.Count(path, "."))
}

// advice says what to write.
func (k *foreignKey) advice() string {
	_, where, path := k.place()
	return fmt.Sprintf("use %s %s, as in `%s`%s", path, where, k.example(), remarks[path])
}

// keyIn returns the key of a section that leads to weir's key, or "" if that is elsewhere.
func (k *foreignKey) keyIn(section string) string {
	rest, ok := strings.CutPrefix(k.key, section+".")
	if !ok && section != "top" {
		return ""
	}
	key, _, _ := strings.Cut(rest, ".")
	return key
}

// sectionAt returns the section that a decoder's path is in.
func sectionAt(path []string) string {
	if len(path) == 0 {
		return "top"
	}
	isIndex := func(part string) bool { return strings.HasPrefix(part, "[") }
	return strings.Join(slices.DeleteFunc(slices.Clone(path), isIndex), ".")
}

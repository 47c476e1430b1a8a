package monitoring

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongPrometheusRules runs alone, because promtool runs out of time if it shares the CPU with the load tests.
func TestLongPrometheusRules(t *testing.T) {
	need.Long(t)
	term := harness.Terminal{T: t, Dir: "../deploy/prometheus"}
	term.Run("promtool check config prometheus.yml && promtool test rules rules_test.yml", 0, "SUCCESS")
	for _, alert := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(harness.ReadPage(t, term.Dir+"/rules.yml"), -1) {
		for _, file := range []string{term.Dir + "/rules_test.yml", "../docs/monitoring.md"} {
			if !strings.Contains(harness.ReadPage(t, file), alert[1]) {
				t.Errorf("%s lacks %s", file, alert[1])
			}
		}
	}
}

// The manual recommends an alert in a sentence that begins with "Alert on" or "Alert when", or in the block after it.
func TestRulesHaveTheAlertsThatTheManualRecommends(t *testing.T) {
	t.Parallel()
	rules := harness.ReadPage(t, "../deploy/prometheus/rules.yml")
	advice := regexp.MustCompile("(?s)Alert (?:on|when) .*?(?:\n\n```.*?```|\n\n|$)")
	condition := regexp.MustCompile("(weir_\\w+)(?:\\[\\w+\\]\\)|`)? (==|<|>|is) ([\\d.]*\\d)")
	pages, _ := filepath.Glob("../docs/*.md")
	for _, page := range pages {
		for _, text := range advice.FindAllString(harness.ReadPage(t, page), -1) {
			conditions := condition.FindAllStringSubmatch(text, -1)
			if len(conditions) != strings.Count(text, "weir_") || len(conditions) == 0 {
				t.Errorf("%s: cannot read the conditions in %q", page, text)
			}
			for _, c := range conditions {
				threshold := regexp.QuoteMeta(strings.Replace(c[2], "is", "==", 1) + " " + c[3])
				if !regexp.MustCompile(`alert: \w+\n +expr: .*\b` + c[1] + `\b.* ` + threshold + `\n`).MatchString(rules) {
					t.Errorf("%s recommends an alert on %s, which rules.yml lacks", page, c[0])
				}
			}
		}
	}
	_, alerts, _ := strings.Cut(rules, "name: weir-alerts")
	if short := regexp.MustCompile(`\[(\d+s|[12]m)\]|(rate|_)1m`).FindString(alerts); short != "" {
		t.Errorf("an alert uses %s, which is too short for a scrape once a minute", short)
	}
}

func TestServerErrorsStartAtZero(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: used, demo: {}}, {name: idle, demo: {}}]
routes: [{name: idle, match: {path: /idle}, pool: idle}, {name: used, pool: used}]
`, nil)
	harness.Fetch(t, "GET", w.URL("/"), "")
	zero := regexp.MustCompile(`(?m)^weir_(http|upstream)_requests_total\{code="(5xx|none)".*="used"\} 0$`)
	harness.Eventually(t, 5*time.Second, "the route has five series at 0, and its endpoint two", func() bool {
		return len(zero.FindAllString(w.Metrics(), -1)) == 7
	})
	if idle := regexp.MustCompile(`weir_(http|upstream)_requests_total.*"idle".*`).FindString(w.Metrics()); idle != "" {
		t.Errorf("a series exists without traffic: %s", idle)
	}
}

func TestLongMonitoring(t *testing.T) {
	need.Long(t)
	t.Parallel()
	need.Program(t, "prometheus")
	need.Program(t, "prometheus-alertmanager")
	const start, stop = "scripts/monitoring.sh start", "scripts/monitoring.sh stop"
	term := harness.IsolatedTerminal(t)
	root, err := filepath.Abs("..")
	harness.NoError(t, err)
	term.Run(fmt.Sprintf(`cp -r %q/{scripts,examples,deploy} . && mkdir bin && ln -s %q bin/weir`, root, harness.Bin), 0)
	t.Cleanup(func() { term.Run(stop+"; scripts/local.sh stop", 0) })
	term.Run(start, 1, "make start-rate-limiter")

	// Some metrics exist only with their feature. Redis is absent, so its alert fires.
	ca := harness.NewAuthority(t)
	ca.Age = 22 * time.Hour // The rule for certificates has data only in the last quarter of a lifetime.
	cert, key := ca.Issue("web", "web.test")
	config := filepath.Join(term.Dir, "examples/local/gateway.yaml")
	harness.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `%s
tls: {certificates: [{cert: %q, key: %q}]}
redis: {addresses: ["127.0.0.1:6379"]}
jwt: {secret: 0123456789abcdef0123456789abcdef}
auth: {issuers: [{name: login, issuer: login, audience: api, secret: 0123456789abcdef0123456789abcdef}]}
`, strings.NewReplacer(
		"\nlisteners:", "\nlisteners:\n  - {name: secure, address: \"127.0.0.1:1${WEIR_PORT}\", tls: true}",
		"\ncontrol:", "\n# control:", // saves an election
		"\ndimensions:", "\ndimensions:\n  - {name: subject, from: \"jwt:sub\"}",
		"\nbackpressure:", "\nbackpressure:\n  load_shedding: {}\n  concurrency: {algorithm: gradient}",
		"pool: demo}", "pool: demo, cache: {enabled: true}}",
		"\npolicies:", `
policies:
  - {name: exact, limit: 1, scope: strict, when: "request.path == '/exact'"}
  - {name: adaptive, limit: 1000, algorithm: adaptive}
  - {name: queued, dimensions: [tenant], limit: 2, burst: 1, action: queue, max_wait: 2s}`,
	).Replace(harness.ReadPage(t, config)), cert, key), 0o600))
	term.Run("sed -i '/for: /d' deploy/prometheus/rules.yml && scripts/local.sh start", 0)
	term.Start(`curl -sS -H x-tenant:acme -w '%{stderr}%{http_code}' 'http://127.0.0.1:8001/export/[1-300]'`, "200")
	term.Run(`curl -si 'http://127.0.0.1:8002/search/[1-300]' -Z`, 0, "200 OK")

	term.Occupy("127.0.0.1:9093")
	term.Run("ALERTMANAGER_PORT=9093 "+start, 1, "9093 is in use")
	term.Run(start, 0, "9093 is in use", "127.0.0.1:9193", "127.0.0.1:9090")
	term.Run(start, 0, "127.0.0.1:9193", "127.0.0.1:9090")
	term.Run(`! ss -Hltun | grep -v ' 127.0.0.1:'`, 0)

	get := func(address string) string {
		_, body, err := harness.TryFetch(term.In.Client, "GET", "http://127.0.0.1:"+address, "")
		harness.NoError(t, err)
		return body
	}
	empty := append(dashboardQueries(t), ruleQueries(t, get("9090/api/v1/rules"))...)
	defer func() {
		for _, query := range empty {
			t.Error("no data:", query)
		}
	}()
	number := regexp.MustCompile(`"value":\[[\d.]+,"-?\d`) // not NaN
	harness.Eventually(t, 20*time.Second, "every query has data", func() bool {
		empty = slices.DeleteFunc(empty, func(query string) bool {
			return number.MatchString(get("9090/api/v1/query?query=" + url.QueryEscape(query)))
		})
		return len(empty) == 0
	})
	harness.Eventually(t, 20*time.Second, "Alertmanager has the alert", func() bool { return strings.Contains(get("9193/api/v2/alerts"), "WeirRedisDown") })
	term.Run(stop+` && test ! -e .weir/monitoring && ! ss -Hltn | grep -E ':(9090|9193) '`, 0)
}

// dashboardQueries returns the queries of all panels and variables, for the local fleet, with the other variables set to "All".
func dashboardQueries(t *testing.T) (queries []string) {
	labelValues := regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)
	legendLabel := regexp.MustCompile(`{{(\w+)}}`)
	files, _ := filepath.Glob("../deploy/grafana/dashboards/*.json")
	for _, file := range files {
		var dashboard struct {
			Templating struct {
				List []struct{ Name, Type, Query, AllValue string }
			}
			Panels []struct {
				Targets []struct{ Expr, LegendFormat string }
			}
		}
		harness.NoError(t, json.Unmarshal([]byte(harness.ReadPage(t, file)), &dashboard))
		values := []string{"$__rate_interval", "1m", "$job", "weir"}
		for _, v := range dashboard.Templating.List {
			values = append(values, "$"+v.Name, v.AllValue)
			if v.Type == "query" && v.Name != "namespace" { // The local fleet has no namespace.
				query := labelValues.ReplaceAllString(v.Query, `${1} unless on (${2}) vector(0)`)
				queries = append(queries, strings.NewReplacer(values...).Replace(query))
			}
		}
		for i, panel := range dashboard.Panels {
			if len(panel.Targets) == 0 {
				t.Errorf("%s: panel %d has no query", file, i+1)
			}
			for _, target := range panel.Targets {
				query := strings.NewReplacer(values...).Replace(target.Expr)
				for _, label := range legendLabel.FindAllStringSubmatch(target.LegendFormat, -1) {
					query += " unless on (" + label[1] + ") vector(0)" // drops series that lack the label
				}
				queries = append(queries, query)
			}
		}
	}
	if len(queries) == 0 {
		t.Fatal("no dashboards")
	}
	return queries
}

// ruleQueries returns the expressions in Prometheus's list of rules, without the alerts' thresholds.
func ruleQueries(t *testing.T, list string) (queries []string) {
	var answer struct {
		Data struct {
			Groups []struct{ Rules []struct{ Query string } }
		}
	}
	harness.NoError(t, json.Unmarshal([]byte(list), &answer))
	threshold := regexp.MustCompile(` (==|<|>) [\d.]+($| unless on \(job, namespace, pool\) )`) // An exception can follow it.
	for _, group := range answer.Data.Groups {
		for _, rule := range group.Rules {
			queries = append(queries, threshold.ReplaceAllString(rule.Query, "$2"))
		}
	}
	if len(queries) == 0 {
		t.Fatal("no rules")
	}
	return queries
}

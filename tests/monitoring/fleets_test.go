package monitoring

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/tests/harness"
)

// rules_test.yml shows what happens to two fleets. This test holds every rule to the same pattern.
func TestRulesKeepFleetsApart(t *testing.T) {
	t.Parallel()
	for file, pattern := range map[string]string{
		"prometheus/rules.yml": `\b(sum|min|max|avg|count|topk|bottomk|scalar) ?\(.*|\b(by|on) \([^)]+\)`,
		"alertmanager.yml":     `(group_by|equal): .*`,
	} {
		for _, grouping := range regexp.MustCompile(pattern).FindAllString(harness.ReadPage(t, "../deploy/"+file), -1) {
			if !strings.Contains(grouping, "job, namespace") {
				t.Errorf("%s mixes fleets in %q", file, grouping)
			}
		}
	}
}

func TestDashboardsShowOneFleet(t *testing.T) {
	t.Parallel()
	query := regexp.MustCompile(`"expr": .*|label_values\(.*, (instance|route|pool|policy)\)`)
	selector := regexp.MustCompile(`\b(up|(weir|process|go)_\w+)\b(\{[^}]*\})?`)
	files, _ := filepath.Glob("../deploy/grafana/dashboards/*.json")
	checked := 0
	for _, file := range files {
		queries := strings.Join(query.FindAllString(harness.ReadPage(t, file), -1), "\n")
		for _, series := range selector.FindAllString(queries, -1) {
			checked++
			if !strings.Contains(series, "job='$job',namespace='$namespace'") {
				t.Errorf("%s mixes fleets in %s", file, series)
			}
		}
	}
	if checked == 0 {
		t.Error("no dashboard has a query")
	}
}

package exposure

import (
	"strings"
	"testing"

	"weir/internal/config/routeset"
)

// Package config tests the search on many more cases, which are easier to write as YAML.

func configOf(routes ...routeset.Route) *Config {
	listeners := []routeset.Listener{{Name: "web", UsesRoutes: true, IsOpenToAll: true}}
	return &Config{Set: routeset.New(routes, listeners, map[string][]string{"app": {"10.0.0.1:80"}})}
}

var (
	admin = routeset.Route{Name: "admin", Match: routeset.Match{Path: "/admin/*"}, Pools: []string{"app"}, Allow: &[]string{"10.0.0.2"}}
	site  = routeset.Route{Name: "site", Pools: []string{"app"}}
	v1    = routeset.Route{Name: "v1", Match: routeset.Match{Path: "/v1/*"}, Pools: []string{"app"}, Rewrite: routeset.Rewrite{StripPrefix: "/v1"}}
)

func TestCompareAndAuditFindTheSameRequest(t *testing.T) {
	now := configOf(admin, v1, site)
	compared, isComplete := Compare(configOf(admin, site), now)
	for _, found := range [][]Exposure{compared, NewGuardAudit(now).Exposures()} {
		if !isComplete || len(found) != 1 {
			t.Fatalf("got %+v", found)
		}
		if e := found[0]; e.Route != 1 || e.Guard != "admin" || e.IsLost || !strings.Contains(e.Message, "GET /v1/admin/example") {
			t.Errorf("got %+v", e)
		}
	}
}

func TestOnlyCompareSeesARemovedGuard(t *testing.T) {
	now := configOf(site)
	if found, _ := Compare(configOf(admin, site), now); len(found) != 1 || !found[0].IsLost || found[0].OnlyALimit {
		t.Errorf("got %+v", found)
	}
	if found := NewGuardAudit(now).Exposures(); found != nil {
		t.Errorf("the audit finds %+v", found)
	}
}

func TestRequestThatTheGatewayRefusesIsNoExposure(t *testing.T) {
	judged := v1
	judged.Rewrite.Judge = routeset.JudgeNewPath
	now := configOf(admin, judged, site)
	if found, _ := Compare(configOf(admin, site), now); found != nil || NewGuardAudit(now).Exposures() != nil {
		t.Errorf("got %+v and %+v", found, NewGuardAudit(now).Exposures())
	}
}

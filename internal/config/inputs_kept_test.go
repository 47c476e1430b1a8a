package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	lockedA  = "routes: [{name: a, match: {path: '/a/*'}, pool: p, allow: [10.0.0.1]}]\n"
	lockedB  = "routes: [{name: b, match: {path: '/b/*'}, pool: p, allow: [10.0.0.1]}]\n"
	publicC  = "routes: [{name: c, match: {path: /c}, pool: p}]\n"
	catchAll = "routes: [{name: rest, pool: p}]\n"
	poolQ    = "pools: [{name: q, endpoints: [{address: '127.0.0.1:9'}]}]\n"

	listedMain = doorBase + "include: [teams/*.yaml, last.yaml]\n"
)

// reloadKeeping applies an edit to the files, and returns what an automatic reload makes of it.
func (f folder) reloadKeeping(t *testing.T, active *Config) (*Config, error) {
	t.Helper()
	if f["teams"] != "-" {
		_, _ = f.load(t) // only the writing counts
	} else if err := os.RemoveAll("teams"); err != nil {
		t.Fatal(err)
	}
	c, inputs, err := Source{Name: "main.yaml"}.LoadKeeping(active)
	if inputs.Changed() {
		t.Errorf("after %v, the files count as changed again", f)
	}
	return c, err
}

func routesAndKeptFiles(c *Config) string {
	var names []string
	for _, r := range c.Routes {
		names = append(names, r.Name)
	}
	if c.NeedsKeptFiles() {
		return fmt.Sprint(names, c.KeptFiles(), " needed")
	}
	return fmt.Sprint(names, c.KeptFiles())
}

func TestLoadKeeping(t *testing.T) {
	type step struct {
		edit folder
		want string // the routes and the kept files, or a part of the error
	}
	const (
		a, b, c = "teams/a.yaml", "teams/b.yaml", "teams/c.yaml"
		keepsA  = "[a b c rest] [teams/a.yaml]"
		limitA  = "policies: [{name: l, limit: 1, routes: [a]}]\n"
	)
	twoRoutes := strings.Replace(lockedA, "routes: [", "routes: [{name: x, match: {path: /x}, pool: p}, ", 1)
	onPoolQ := strings.NewReplacer("pool: p", "pool: q", "match: {", "match: {exact_spelling: true, ").Replace(lockedA)
	shared := strings.Replace(lockedA, "allow: [10.0.0.1]", "use: s", 1)
	for name, test := range map[string]struct {
		start folder
		steps []step
	}{
		"deleted, then back": {nil, []step{
			{folder{a: "-"}, keepsA},
			{folder{c: "-"}, "[a b rest] [teams/a.yaml]"},
			{folder{a: "routes: []"}, "[b rest] []"},
		}},
		"empty": {nil, []step{
			{folder{a: ""}, keepsA},
			{folder{a: " \n# soon\n---\n"}, keepsA},
			{folder{a: "-"}, keepsA},
			{folder{a: lockedA, c: ""}, "[a b rest] []"},
		}},
		"only some matter":  {nil, []step{{folder{a: "-", b: "", c: "-"}, "[a b rest] [teams/a.yaml teams/b.yaml]"}}},
		"becomes harmless":  {nil, []step{{folder{a: "-"}, keepsA}, {folder{"last.yaml": "routes: []"}, "[b c] []"}}},
		"opened by an edit": {folder{"last.yaml": "routes: []"}, []step{{folder{a: "-", "last.yaml": catchAll}, keepsA}}},
		"renamed":           {nil, []step{{folder{a: "-", "teams/d.yaml": lockedA}, "[b c a rest] []"}}},
		"renamed slowly":    {nil, []step{{folder{a: "-"}, keepsA}, {folder{"teams/d.yaml": lockedA}, "[b c a rest] []"}}},
		"a part has moved": {folder{a: twoRoutes}, []step{
			{folder{a: "-", c: strings.Replace(publicC, "name: c", "name: x", 1)}, "[a b x rest] [teams/a.yaml]"},
			{folder{c: publicC}, keepsA},
		}},
		"its name is taken": {nil, []step{
			{folder{a: "-"}, keepsA},
			{folder{c: strings.Replace(publicC, "name: c", "name: a", 1)}, "run weir reload to drop it"},
			{folder{c: publicC}, keepsA},
		}},
		"no longer included": {nil, []step{
			{folder{a: "-"}, keepsA},
			{folder{"main.yaml": doorBase + "include: [teams/*, last.yaml]"}, keepsA},
			{folder{"main.yaml": doorBase + "include: [teams/b.yaml, last.yaml]"}, "[b rest] []"},
		}},
		"listed by name": {folder{"main.yaml": doorBase + "include: [teams/a.yaml, teams/c.yaml, last.yaml]"}, []step{
			{folder{c: "-"}, "teams/c.yaml does not exist"},
			{folder{a: "-", c: "routes: []"}, "[a rest] [teams/a.yaml] needed"},
		}},
		"whole directory": {nil, []step{{folder{"teams": "-"}, "[a b c rest] [teams/a.yaml teams/b.yaml teams/c.yaml] needed"}}},
		"named elsewhere": {folder{"main.yaml": listedMain + limitA}, []step{{folder{a: "-", c: "-"}, "[a b rest] [teams/a.yaml] needed"}}},
		"with its pool": {folder{a: onPoolQ, "teams/0.yaml": poolQ}, []step{
			{folder{"teams/0.yaml": "-"}, `"q"`},
			{folder{a: "-", c: "-"}, "[a b rest] [teams/0.yaml teams/a.yaml]"},
		}},
		"shared settings": {folder{a: shared, "main.yaml": listedMain + "route_settings: {s: {allow: [10.0.0.1]}}"}, []step{
			{folder{a: "-", "main.yaml": listedMain}, "The conflict: teams/a.yaml:1:"},
			{folder{"main.yaml": listedMain + "route_settings: {s: {allow: [10.0.0.2]}}"}, keepsA},
			{folder{"main.yaml": listedMain + "route_settings: {s: {via: true}}"}, keepsA},
			{folder{c: publicC}, "[b c rest] []"}, // The route a has lost its guard, so the next reload drops it.
		}},
		"error elsewhere": {nil, []step{{folder{a: "-", c: "routes: ["}, "teams/c.yaml:1:1: invalid YAML"}, {folder{c: publicC}, keepsA}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			folder{"main.yaml": listedMain, a: lockedA, b: lockedB, c: publicC, "last.yaml": catchAll}.mustLoad(t)
			active := test.start.mustLoad(t)
			for _, s := range test.steps {
				next, err := s.edit.reloadKeeping(t, active)
				got := fmt.Sprint(err)
				if err == nil {
					active = next
					got = routesAndKeptFiles(next)
				}
				if got != s.want && (err == nil || !strings.Contains(got, s.want)) {
					t.Fatalf("after %v: got %s, want %s", s.edit, got, s.want)
				}
				if renewed, err := active.WithSecrets(); err != nil || routesAndKeptFiles(renewed) != routesAndKeptFiles(active) {
					t.Fatalf("after %v, a renewal of secrets has changed the configuration, with the error %v", s.edit, err)
				}
			}
		})
	}
}

func TestLoadKeepingSortsOutManyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	files := folder{"main.yaml": listedMain, "last.yaml": catchAll}
	deleted := folder{}
	const each = 3 * maxTrials
	for i := range 2 * each {
		path := fmt.Sprintf("teams/%03d.yaml", i)
		allow := []string{"", ", allow: [10.0.0.1]"}[i%2]
		files[path] = fmt.Sprintf("routes: [{name: r%d, match: {path: /r%[1]d}, pool: p%s}]", i, allow)
		deleted[path] = "-"
	}
	c, err := deleted.reloadKeeping(t, files.mustLoad(t))
	if err != nil {
		t.Fatal(err)
	}
	if got := c.ProtectedFiles(); len(got) != each || len(c.KeptFiles()) != each {
		t.Errorf("%d files are kept, and %d are protected, want %d of both", len(c.KeptFiles()), len(got), each)
	}
}

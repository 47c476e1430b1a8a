package config

import (
	"errors"
	"strings"
	"testing"
)

// refusalOf returns the errors of a file that has a listener already.
func refusalOf(text string) Faults {
	_, err := Parse("test.yaml", []byte("listeners: [{name: web, address: \":8000\"}]\n"+text), corpusEnv)
	faults, _ := errors.AsType[Faults](err)
	return faults
}

// refusesUntil checks that a file has one error, and that each remedy at the @ leaves neither an error nor a warning.
func refusesUntil(t *testing.T, text, want string, remedies ...string) {
	t.Helper()
	got := refusalOf(strings.Replace(text, "@", "", 1))
	if len(got) != 1 || !strings.Contains(got.Error(), want) {
		t.Errorf("%s\n got %v\nwant %s", text, got, want)
	}
	for _, remedy := range remedies {
		if !strings.Contains(got.Error(), remedy) {
			t.Errorf("%v does not advise %s", got, remedy)
		}
		warnsNot(t, strings.Replace(text, "@", remedy, 1))
	}
}

// refusal returns the errors of the files. Files that load must have no warning about access.
func (f folder) refusal(t *testing.T) Faults {
	t.Helper()
	c, err := f.load(t)
	if err == nil && len(c.AccessWarnings()) > 0 {
		t.Errorf("%v loads with the warnings %v", f, c.AccessWarnings())
	}
	faults, _ := errors.AsType[Faults](err)
	return faults
}

// loadWithHoles loads the files as weir diff loads the earlier version. Tests of the comparison use it for both.
func (f folder) loadWithHoles(t *testing.T) (*Config, error) {
	t.Helper()
	if c, err := f.load(t); err == nil {
		return c, nil
	}
	return Source{Name: "main.yaml", HasRun: true}.Load()
}

func (f folder) mustLoadWithHoles(t *testing.T) *Config {
	t.Helper()
	c, err := f.loadWithHoles(t)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestMirrorNeedsAShare(t *testing.T) {
	const pools = "pools: [{name: app, demo: {}}, {name: next, demo: {}}]\n"
	route := func(keys string) string { return pools + "routes: [{name: a, pool: app, " + keys + "}]\n" }
	const want = "no request is copied to the pool next"
	refusesUntil(t, route("mirror: {pool: next, @}"), want, "percent: 100%", "percent: 0%")
	refusesUntil(t, route("mirror: {pool: next, percent: null}"), want)
	warnsNot(t, route("mirrors: [{pool: next}]"))
	warnsNot(t, route(`mirror: {pool: ""}`))

	refusesUntil(t, route("use: [copied]")+"route_settings: {copied: {mirror: {pool: next, @}}}", want, "percent: 100%")
	warnsNot(t, route("use: [copied], mirror: {pool: next}")+"route_settings: {copied: {mirror: {percent: 5%}}}")
}

func TestOnlyAnEarlierOrGeneratedFileMayHaveHoles(t *testing.T) {
	text := []byte(doorBase + "routes: [{name: all, pool: p}, {name: staff, match: {path: '/staff/*'}, pool: p, allow: [10.0.0.1]}]")
	if _, err := (Source{Name: "a", Text: text}).Load(); err == nil {
		t.Error("an ordinary file loads")
	}
	for _, source := range []Source{{Name: "a", Text: text, HasRun: true}, {Name: "a", Text: text, GeneratedRoutes: true}} {
		if _, err := source.Load(); err != nil {
			t.Errorf("%+v: %v", source, err)
		}
	}
	if faults := CheckText(text, nil); faults != nil {
		t.Errorf("CheckText returns %v", faults)
	}
}

package config

import (
	"slices"
	"testing"
)

func TestExposedSince(t *testing.T) {
	const (
		staff  = "- {name: staff, match: {path: '/staff/*'}, pool: p, allow: [10.0.0.1]}\n"
		public = "- {name: staff, match: {path: '/staff/*'}, pool: p}\n"
		onHost = "- {name: staff, match: {hosts: [a.test], path: '/staff/*'}, pool: p, allow: [10.0.0.1]}\n"
		rest   = "- {name: rest, pool: p}\n"
		sites  = "- {name: rest, match: {hosts: [a.test, b.test]}, pool: p}\n"
		other  = "- {name: other, match: {path: /other}, pool: p}\n"
		sale   = "policies: [{name: sale, limit: 1, window: 1s}]\n"
	)
	single := func(routes string) folder { return folder{"main.yaml": doorBase + "routes:\n" + routes} }
	teams := func(first string) folder {
		return folder{"main.yaml": doorMain, "teams/a.yaml": first, "teams/z.yaml": "routes:\n" + rest}
	}
	for name, c := range map[string]struct {
		before, after folder
		want          []string
	}{
		"a single file loses an allow list": {single(staff + rest), single(public + rest), []string{"route staff"}},
		"a single file loses a route":       {single(staff + rest), single(rest), []string{"route staff"}},
		"a route is no longer served":       {single(staff + other), single(other), nil},
		"a guard is added for one host":     {single(sites), single(onHost + sites), nil},
		"a file is deleted":                 {teams("routes:\n" + staff + sale), teams("-"), []string{"route staff", "policy sale"}},
		"a temporary limit is reverted":     {teams(routeA + sale), teams(routeA), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			before := c.before.mustLoad(t)
			var got []string
			for _, e := range c.after.mustLoad(t).ExposedSince(before) {
				got = append(got, e.Kind+" "+e.Name)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

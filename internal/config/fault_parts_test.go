package config

import (
	"strings"
	"testing"

	"weir/internal/config/faultkind"
)

func TestCheckTextSeparatesAdviceAboutTheFile(t *testing.T) {
	const start = "listeners: [{name: web, address: ':80'}]\npools: [{name: a, demo: {}}]\ndimensions: [{name: tenant, from: 'header:t'}]\n"
	const route = "routes: [{name: r, pool: a}]\n"
	for text, want := range map[string]string{
		route + "policies: [{name: p, limit: 1, scope: strict}]":                                          faultkind.NeedsSection,
		route + "policies: [{name: p, limit: 1, dimensions: [tenat]}]":                                    faultkind.Misspelled,
		route + "policies: [{name: p, limit: 1, dimensions: [shop]}]":                                     faultkind.UnknownDimension,
		"route_settings: {x: {timeout: 1s}, z: {timeout: 2s}}\nroutes: [{name: r, pool: a, use: [x, z]}]": faultkind.Conflict,
	} {
		faults := CheckText([]byte(start+text), nil)
		if len(faults) != 1 {
			t.Fatalf("%s gives %v, want one error", text, faults)
		}
		f := faults[0]
		advice, isPrefix := strings.CutPrefix(f.Message, f.Path+": "+f.Problem)
		if f.Kind != want || f.Problem == "" || !isPrefix || advice == "" {
			t.Errorf("%s gives %#v, want the kind %s, and a message with advice after its problem", text, f, want)
		}
	}
}

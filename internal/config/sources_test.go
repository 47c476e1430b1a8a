package config

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestListOfSources(t *testing.T) {
	parse := func(dimensions string) *Config {
		t.Helper()
		return mustParse(t, "routes: [{name: all, respond: {}}]\ndimensions: "+dimensions)
	}
	c := parse(`[{name: email, from: ["form:user[email]", 'json:a["b"]'], normalize: true}]`)
	if got := c.Dimensions[0].Sources(); !slices.Equal(got, []string{"form:user[email]", `json:a["b"]`}) {
		t.Errorf("the sources are %q", got)
	}

	var shown struct{ Dimensions json.RawMessage }
	text, _ := json.Marshal(c)
	if err := json.Unmarshal(text, &shown); err != nil {
		t.Fatal(err)
	}
	if again := parse(string(shown.Dimensions)); again.Dimensions[0] != c.Dimensions[0] {
		t.Errorf("%s is read as %+v", shown.Dimensions, again.Dimensions[0])
	}

	if parse(`[{name: a, from: ["query:a"]}]`).Hash() != parse(`[{name: a, from: "query:a", normalize: false}]`).Hash() {
		t.Error("a list of one source differs from that source")
	}

	secrets := parse(`[{name: a, from: "form:user[password]"}, {name: b, from: ["form:b", "json:user.token"]}, {name: c, from: "form:user[email]"}]`).Secrets()
	if !secrets.Dimension("a") || !secrets.Dimension("b") || secrets.Dimension("c") || !secrets.Field("b") {
		t.Errorf("the secret dimensions are %v, and the fields %v", secrets.dimensions, secrets.fields)
	}
}

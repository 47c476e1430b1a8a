package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestCapitalBooleans(t *testing.T) {
	const file = `
listeners: [{name: web, address: ":8000"}]
headers: {legacy: %s}
switches: [{name: beta, state: %[1]s}]
routes: [{name: %[1]s, match: {when: %[1]s}, respond: {body: %[1]s}}]
`
	for word, state := range map[string]string{"True": "on", "TRUE": "on", "False": "off", "FALSE": "off"} {
		c, err := Parse("f", fmt.Appendf(nil, file, word), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		route := &c.Routes[0]
		if c.Headers.Legacy != (state == "on") || c.Switches[0].State != state || route.Match.When != strings.ToLower(word) {
			t.Errorf("%s gives %v, the state %s and the condition %s", word, c.Headers.Legacy, c.Switches[0].State, route.Match.When)
		}
		if route.Name != word || route.Respond.Body != word {
			t.Errorf("the text %s became %s and %s", word, route.Name, route.Respond.Body)
		}
	}
}

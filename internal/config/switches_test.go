package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

const oneSwitch = "routes: [{name: shop, respond: {body: x}}]\nswitches: [{name: a, state: true, off_above: 80%}]"

func TestWithSwitches(t *testing.T) {
	file := mustParse(t, oneSwitch)
	const view = `{"name":"b","state":"on","share":"0.5%","by":"ip","off_above":"never","routes":["shop"]}`
	c, err := file.WithSwitches([]Extra{{Text: []byte(view)}, {Name: "a", Text: []byte(`{"state": false}`)}})
	if err != nil {
		t.Fatal(err)
	}
	if a := c.Switches[0]; a.State != "off" || a.OffAbove != 0 || !a.FromAPI() || file.Switches[0].State != "on" {
		t.Errorf("%+v replaced %+v", a, file.Switches[0])
	}
	if got, _ := json.Marshal(c.Switches[1].View()); string(got) != view {
		t.Errorf("view %s", got)
	}
}

func TestSwitchFaults(t *testing.T) {
	var many []string
	for i := range 32 {
		many = append(many, fmt.Sprintf("name: s%0127d", i))
	}
	for want, texts := range map[string][]string{
		"by: is missing":                     {`{name: b, share: 5%}`},
		"name: is missing":                   {`{state: on}`},
		"is not a valid name":                {`{name: "a,b"}`},
		"unknown dimension":                  {`{name: b, by: user}`},
		"did you mean shop":                  {`{name: b, routes: [shpo]}`},
		"is not one of on, off":              {`{name: b, state: maybe}`},
		"or never":                           {`{name: b, off_above: 0}`},
		"Weir-Switches header is limited to": many,
	} {
		if _, err := mustParse(t, oneSwitch).WithSwitches(bodies(texts...)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", texts[0], err, want)
		}
	}
}

package config

import (
	"fmt"
	"reflect"
	"slices"
)

// Switch is a feature toggle of the applications behind the gateway. It is on for a request that meets all of its conditions.
type Switch struct {
	Name     string   `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	State    string   `yaml:"state" default:"on" enum:"on,off,true,false" doc:"whether the feature flag is enabled; 'off' disables the flag for every request; true and false are aliases for on and off"`
	Share    Percent  `yaml:"share" default:"100%" max:"100%" doc:"percentage of clients that get the feature; clients that already have the feature keep it when you increase the percentage"`
	By       string   `yaml:"by" doc:"dimension that identifies a client; required if 'share' is set. Requests without a value for the dimension get the feature only when 'share' is 100%"`
	OffAbove Ratio    `yaml:"off_above" default:"never" min:"0.01" max:"1" words:"never=0" doc:"gateway load at which the feature flag turns off; the flag turns back on once load stays 10% below this value for 5 seconds"`
	Routes   []string `yaml:"routes" doc:"names of the routes that this applies to; default: all routes"`

	api bool
}

// maxSwitchNames bounds Weir-Switches to half of the 8 KiB that many servers accept.
const maxSwitchNames = 4 << 10

var switchBody = &body{"switch", `use a value such as {"name": "new-checkout", "share": "10%", "by": "ip"}`}

// FromAPI reports whether the switch was set through the API.
func (s *Switch) FromAPI() bool { return s.api }

// View returns the effective switch for marshalling as JSON. [Config.WithSwitches] accepts the result.
func (s *Switch) View() any { return plainly.dump(reflect.ValueOf(s).Elem()) }

// WithSwitches returns a copy of c in which each extra replaces the switch of its name, or is appended. The error is the [Faults] of
// the first invalid extra, whose File is "body" or "switch NAME". Variables are not expanded.
func (c *Config) WithSwitches(extras []Extra) (*Config, error) {
	out := *c
	out.Switches = slices.Clone(c.Switches)
	for _, x := range extras {
		faults := &faultList{file: "body", body: switchBody}
		if x.Name != "" {
			faults.file = "switch " + x.Name
		}
		k := &checker{c: &out, root: readExtra(x.Text, faults), faults: faults, known: c.known}
		if k.root != nil {
			k.addSwitch(x.Name)
		}
		if err := faults.err(); err != nil {
			return nil, err
		}
	}
	return &out, nil
}

// addSwitch decodes and checks the switch at the checker's root, and puts it into the checker's Config.
func (k *checker) addSwitch(name string) {
	s := layoutOf(reflect.TypeFor[Switch]()).defaults.Interface().(Switch)
	s.Name, s.api = name, true
	d := &decoder{faults: k.faults, verbatim: true}
	d.value(k.root, reflect.ValueOf(&s).Elem(), nil)
	if !nameForm.MatchString(s.Name) {
		k.fault("name", "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(s.Name))
	}
	k.checkSwitch(&s, "")
	if i := slices.IndexFunc(k.c.Switches, func(old Switch) bool { return old.Name == s.Name }); i >= 0 {
		k.c.Switches[i] = s
	} else {
		k.c.Switches = append(k.c.Switches, s)
	}
	k.checkSwitchesFit("name")
}

func (k *checker) checkSwitches() {
	all := k.c.Switches
	for i := range all {
		k.checkSwitch(&all[i], fmt.Sprintf("switches[%d]", i))
	}
	k.checkNames("switches", len(all), func(i int) string { return all[i].Name })
	k.checkSwitchesFit("switches")
}

// checkSwitch also normalizes the state to on or off.
func (k *checker) checkSwitch(s *Switch, path string) {
	switch s.State {
	case "true":
		s.State = "on"
	case "false":
		s.State = "off"
	}
	if s.By != "" {
		k.checkReference(under(path, "by"), "dimension", s.By, &k.known.dimensions)
	} else if s.Share > 0 && s.Share < 1 {
		k.fault(under(path, "by"), "is missing; a percentage rollout requires a dimension that identifies the client, for example `by: ip`")
	}
	for i, name := range s.Routes {
		k.checkReference(under(path, fmt.Sprintf("routes[%d]", i)), "route", name, &k.known.routes)
	}
}

// checkSwitchesFit also counts the switches that are off, so that turning one on never fails.
func (k *checker) checkSwitchesFit(path string) {
	size := len(k.c.Switches) - 1 // commas
	for i := range k.c.Switches {
		size += len(k.c.Switches[i].Name)
	}
	if size > maxSwitchNames {
		k.fault(path, "feature flag names total %d bytes, but the Weir-Switches header is limited to %d: delete unused flags, or shorten their names", size, maxSwitchNames)
	}
}

// SwitchSignals returns the load signals that switches need if there is no backpressure section, or nil if none depends on load.
func (c *Config) SwitchSignals() *Signals {
	if !slices.ContainsFunc(c.Switches, func(s Switch) bool { return s.OffAbove > 0 }) {
		return nil
	}
	signals := pressureDefaults().Signals
	return &signals
}

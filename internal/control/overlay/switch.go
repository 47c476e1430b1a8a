package overlay

import (
	"weir/internal/config"
)

// Switch is the kind of switch/NAME, a feature flag: the keys that were written, as canonical JSON without the name.
// It replaces the file's switch of that name.
const Switch Kind = "switch"

var switchKind = kindSpec{
	prefix:  Switch,
	section: "switches",
	apply:   applySwitches,
	encode:  config.Canonical,
	list:    listSwitches,
	nameAt:  func(conf *config.Config, rest string) string { return itemAt(conf.Switches, rest).Name },
}

func applySwitches(l *Layer, conf *config.Config, changed texts) (*config.Config, error) {
	conf.Switches = l.Base.Switches
	return conf.WithSwitches(l.all(Switch, changed))
}

func listSwitches(conf *config.Config, wanted func(name string) bool) (all []Resource) {
	for _, s := range conf.Switches {
		if wanted(s.Name) {
			all = append(all, Resource{Name: s.Name, View: s.View(), FromAPI: s.FromAPI()})
		}
	}
	return all
}

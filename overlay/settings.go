package overlay

import (
	"cmp"
	"fmt"
	"strings"

	"weir/config"
	"weir/control/seal"
)

// Settings is [config.Config.Settings] with the drains, and with the store as the source of its entries.
func (l *Layer) Settings() (all []config.Setting, ignored []string) {
	keys := map[string]string{} // by the first step of a path
	for i := range l.Conf.Policies {
		keys[fmt.Sprintf("policies[%d]", i)] = Policy.key(l.Conf.Policies[i].Name)
	}
	for i, s := range l.Conf.Switches {
		keys[fmt.Sprintf("switches[%d]", i)] = Switch.key(s.Name)
	}
	all, ignored = l.Conf.SettingsOver(func(path string) string { return l.source(keyAt(keys, path)) })
	for i, s := range all {
		if seal.Sealed(l.inForce(keyAt(keys, s.Key)).Value) {
			all[i].Value = config.Redact(s.Key, s.Value)
		}
	}
	for e := range l.State.Entries(Drain.key("")) {
		all = append(all, config.Setting{Key: pathOf(e.Key), Value: e.Value == "true", Source: cmp.Or(l.source(e.Key), "store")})
	}
	return all, ignored
}

// keyAt returns the key of the entry that could hold a path, or "".
func keyAt(keys map[string]string, path string) string {
	first, rest, _ := strings.Cut(path, ".")
	if first == sections[Backpressure] {
		return Backpressure.key(rest[:strings.IndexAny(rest+".", ".[")])
	}
	return keys[first]
}

// source names the change that wrote the version in force, or returns "" if there is none.
func (l *Layer) source(key string) string {
	e := l.inForce(key)
	if e.Value == "" {
		return ""
	}
	if c, err := l.commit(e.Revision); err == nil {
		return fmt.Sprintf("store, change %d by %s", c.Revision, c.Author)
	}
	return "store"
}

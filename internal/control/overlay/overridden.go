package overlay

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/config/resolved"
)

// This file says when the file and the API undo each other.

// namedKeys is how many keys a warning lists.
const namedKeys = 10

// leavesOf returns the values of a view by their paths. A list is one value.
func leavesOf(view any) map[string]string {
	leaves := map[string]string{}
	var add func(path string, text []byte)
	add = func(path string, text []byte) {
		var members object
		if json.Unmarshal(text, &members) != nil {
			leaves[path] = string(text)
		}
		for key, member := range members {
			add(strings.TrimPrefix(path+"."+key, "."), member)
		}
	}
	text, _ := json.Marshal(view) // Views always marshal.
	add("", text)
	return leaves
}

// pressureOf returns the values of the backpressure section. One that is auto differs from the same value that is written.
func pressureOf(conf *config.Config) map[string]string {
	if conf.Backpressure == nil {
		conf, _ = conf.WithBackpressure([]byte("{}")) // The defaults are valid.
	}
	if conf == nil {
		return nil
	}
	leaves := leavesOf(conf.Backpressure.View())
	for path := range resolved.AutoPressureKeys(conf) {
		leaves[path] = "auto"
	}
	return leaves
}

// ignoredEdits returns the sorted paths whose values the file has changed, but which have another value in effect.
func ignoredEdits(before, file, effective map[string]string) (paths []string) {
	all := maps.Clone(file)
	maps.Copy(all, before)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if before[path] != file[path] && file[path] != effective[path] {
			paths = append(paths, path)
		}
	}
	return paths
}

// OverriddenEdits returns a warning for each edit since the previous file that a stored change overrides.
func (l *Layer) OverriddenEdits(previous *config.Config) (warnings config.Faults) {
	warn := func(subject string, paths []string, url string) {
		if len(paths) > 0 {
			warnings = append(warnings, config.Fault{Message: fmt.Sprintf("%s: the edit of %s has no effect, because a change that was made "+
				"through the API overrides it: use DELETE %s to remove that change", subject, printable.List(paths, namedKeys), url)})
		}
	}
	if len(l.Names(Backpressure)) > 0 {
		warn("backpressure", ignoredEdits(pressureOf(previous), pressureOf(l.Base), pressureOf(l.Conf)), Backpressure.url())
	}
	for _, name := range l.Names(Switch) {
		keysIn := func(conf *config.Config) map[string]string {
			found := listSwitches(conf, func(other string) bool { return other == name })
			if found == nil {
				return map[string]string{}
			}
			return leavesOf(found[0].View)
		}
		warn("switch "+name, ignoredEdits(keysIn(previous), keysIn(l.Base), keysIn(l.Conf)), Switch.url()+"/"+name)
	}
	return warnings
}

// warnOfOmittedKeys names the file's keys that a posted object has just reset, because it replaces the file's whole object.
func warnOfOmittedKeys(d *Draft, p *Plan) {
	if d.posted == nil {
		return
	}
	file := pressureOf(d.l.Base)
	before := pressureOf(d.l.Conf)
	next := pressureOf(p.Next.Conf)
	var lost []string
	for _, path := range slices.Sorted(maps.Keys(file)) {
		section, rest, _ := strings.Cut(path, ".")
		key, _, _ := strings.Cut(rest, ".")
		posted := objectOf(d.posted[section])
		isOmitted := posted != nil && posted[key] == nil
		isList := strings.HasPrefix(file[path], "[") // A list is never derived, so it is written if it isn't the default.
		wasInEffect := (isList || resolved.IsWritten(d.l.Base, "backpressure."+path)) && before[path] == file[path]
		if isOmitted && wasInEffect && next[path] != file[path] {
			lost = append(lost, path)
		}
	}
	if len(lost) > 0 {
		p.Warnings = append(p.Warnings, config.Fault{Message: fmt.Sprintf("a posted object replaces the whole object of the configuration file, "+
			"so these keys of the file no longer apply: %s; post them too, or use DELETE /api/v1/backpressure to go back to the file",
			printable.List(lost, namedKeys))})
	}
}

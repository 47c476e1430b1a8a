package overlay

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/control"
	"weir/internal/control/seal"
)

// This file compares the values that are active before and after a commit, whether they are stored, inherited, defaults or the file's.

// activeDiff returns the differences that changes of the configuration make between before and after. An entry that only one of
// them has shows its stored keys.
func (l *Layer) activeDiff(changes []control.Change, before, after *config.Config) (all []Difference) {
	heirs := heirsOf(changes, after)
	isWanted := map[string]bool{}
	for _, ch := range changes {
		isWanted[ch.Key] = true
	}
	for _, key := range heirs {
		isWanted[key] = true
	}
	was, now := activeViews(before, isWanted), activeViews(after, isWanted)
	for _, ch := range changes {
		if was[ch.Key] == nil || now[ch.Key] == nil {
			all = append(all, l.diff(ch.Key, ch.Old, ch.New)...)
		} else if found := l.diffViews(ch, was[ch.Key], now[ch.Key]); len(found) > 0 {
			all = append(all, found...)
		} else {
			all = append(all, l.diffOfEntry(ch)...)
		}
	}
	for _, key := range heirs {
		if was[key] != nil {
			all = append(all, l.diffViews(control.Change{Key: key}, was[key], now[key])...)
		}
	}

	// The section's presence changes what auto means.
	if had, has := before.Backpressure != nil, after.Backpressure != nil; had != has {
		all = append(all, Difference{Path: backpressureSection + ".enabled", Old: had, New: has})
	}
	return all
}

// heirsOf returns the keys of the unchanged policies that inherit from a changed one.
func heirsOf(changes []control.Change, conf *config.Config) (keys []string) {
	isAffected := map[string]bool{}
	for _, ch := range changes {
		if kind, name := split(ch.Key); kind == Policy {
			isAffected[name] = true
		}
	}
	for known := 0; known < len(isAffected); {
		known = len(isAffected)
		for i := range conf.Policies {
			if p := &conf.Policies[i]; isAffected[p.Parent] && !isAffected[p.Name] {
				isAffected[p.Name] = true
				keys = append(keys, Policy.key(p.Name))
			}
		}
	}
	return keys
}

// activeView is what a configuration has for an entry, as decoded JSON.
type activeView struct {
	actual any
	shown  any // without secrets, and with the file's variables as they are written
}

// activeViews returns what conf has for the wanted keys.
func activeViews(conf *config.Config, isWanted map[string]bool) map[string]*activeView {
	views := map[string]*activeView{}
	secrets := sync.OnceValue(conf.Secrets)
	hide := func(view any) any { return secrets().View(view) }
	for _, spec := range kinds {
		if spec.list == nil {
			continue
		}
		for _, r := range spec.list(conf, func(name string) bool { return isWanted[spec.prefix.key(name)] }) {
			views[spec.prefix.key(r.Name)] = &activeView{actual: decodeView(r.View), shown: decodeView(hide(r.View))}
		}
	}
	for key := range isWanted {
		if kind, name := split(key); kind == Backpressure {
			actual := activeBackpressure(conf, name, func(view any) any { return view })
			views[key] = &activeView{actual: actual, shown: activeBackpressure(conf, name, hide)}
		}
	}
	return views
}

// sheddingKey is the one key of the backpressure section whose absence turns something off.
const sheddingKey = "load_shedding"

// activeBackpressure returns one key of the backpressure section, with its defaults if it is absent, and auto where that applies.
func activeBackpressure(conf *config.Config, name string, filter func(view any) any) any {
	section := decodeView(filter(viewBackpressure(conf))).(map[string]any)
	if name == sheddingKey && section[name] == nil {
		return "off"
	}
	if section[name] == nil {
		withDefaults, err := conf.WithBackpressure([]byte(`{"circuit_breaker": {}}`))
		if err != nil {
			return nil
		}
		conf = withDefaults
		section = decodeView(filter(viewBackpressure(conf))).(map[string]any)
	}
	if group, isGroup := section[name].(map[string]any); isGroup {
		for path := range resolved.AutoPressureKeys(conf) {
			if key, isOwn := strings.CutPrefix(path, name+"."); isOwn {
				group[key] = "auto"
			}
		}
	}
	return section[name]
}

// decodeView returns a view as decoded JSON.
func decodeView(view any) (decoded any) {
	text, _ := json.Marshal(view) // Views always marshal.
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&decoded)
	return decoded
}

// diffViews compares the active views of a changed entry.
func (l *Layer) diffViews(ch control.Change, before, after *activeView) []Difference {
	wasOff, isOff := before.actual == any("off"), after.actual == any("off")
	if ch.Key == Backpressure.key(sheddingKey) && isOff != wasOff {
		return l.diffOfShedding(ch, isOff)
	}
	values := func(view any) map[string]any {
		flat := map[string]any{}
		flatten(flat, pathOf(ch.Key), view)
		return flat
	}
	all := differences(values(before.actual), values(after.actual), false)
	was, now := values(before.shown), values(after.shown)
	isSealed := seal.Sealed(ch.Old) || seal.Sealed(ch.New)
	for i, d := range all {
		all[i].Old, all[i].New = was[d.Path], now[d.Path]
		if isSealed {
			all[i].Old, all[i].New = config.Redact(d.Path, was[d.Path]), config.Redact(d.Path, now[d.Path])
		}
	}
	return all
}

// diffOfShedding describes turning load shedding off, or turning it on with the keys that are written.
func (l *Layer) diffOfShedding(ch control.Change, isOff bool) []Difference {
	path := pathOf(ch.Key)
	if isOff {
		return []Difference{{Path: path, Old: "on", New: "off"}}
	}
	written := slices.DeleteFunc(l.diff(ch.Key, "", ch.New), func(d Difference) bool { return d.Path == path })
	return append([]Difference{{Path: path, Old: "off", New: "on"}}, written...)
}

// diffOfEntry describes a change that leaves the active values alone. It may decide whether edits of the file apply.
func (l *Layer) diffOfEntry(ch control.Change) []Difference {
	switch path := pathOf(ch.Key) + ".source"; {
	case ch.Old == "":
		return []Difference{{Path: path, Old: "file", New: "api"}}
	case ch.New == "":
		return []Difference{{Path: path, Old: "api", New: "file"}}
	}
	return l.diff(ch.Key, ch.Old, ch.New)
}

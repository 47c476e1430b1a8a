package overlay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/control/seal"
)

// Difference is one changed value, without secrets. Nil means absent.
type Difference struct {
	Path string `json:"path" doc:"The path of the value that changed."`
	Old  any    `json:"old" doc:"The previous value, with secrets redacted. Null if the value was added."`
	New  any    `json:"new" doc:"The new value, with secrets redacted. Null if the value was removed."`
}

// pathOf returns the path of an entry, such as policies.login.
func pathOf(key string) string {
	kind, name := split(key)
	spec := kind.spec()
	if spec.path != nil {
		name = spec.path(name)
	}
	return spec.section + "." + name
}

// decode returns a stored value as decoded JSON, or nil if it is empty.
func (l *Layer) decode(key, value string) (v any) {
	text, err := l.keys.open(key, value)
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	switch {
	case value == "":
	case err != nil || d.Decode(&v) != nil:
		return "[unreadable]"
	case v == nil || value == "{}":
		return "default"
	}
	return v
}

// diff compares two stored values of a key.
func (l *Layer) diff(key, old, value string) []Difference {
	was, now := map[string]any{}, map[string]any{}
	flatten(was, pathOf(key), l.decode(key, old))
	flatten(now, pathOf(key), l.decode(key, value))
	secret := func(v string) bool { return seal.Sealed(v) || v != "" && l.Base.HoldsSecret([]byte(v)) }
	return differences(was, now, secret(old) || secret(value))
}

// flatten adds the single values at and below v by their paths.
func flatten(into map[string]any, path string, v any) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		if len(v) == 0 {
			into[path] = "default"
		}
		for key, member := range v {
			flatten(into, path+"."+key, member)
		}
	case []any:
		for i, item := range v {
			flatten(into, fmt.Sprintf("%s[%d]", path, i), item)
		}
	default:
		into[path] = v
	}
}

func differences(was, now map[string]any, redact bool) (all []Difference) {
	both := maps.Clone(was)
	maps.Copy(both, now)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		if d := (Difference{path, was[path], now[path]}); d.Old != d.New {
			if redact {
				d.Old, d.New = config.Redact(path, d.Old), config.Redact(path, d.New)
			}
			all = append(all, d)
		}
	}
	return all
}

// maxFileDiff bounds the differences that are kept of a reload.
const maxFileDiff = 200

// DiffFiles compares two configurations. It matches routes, pools, policies, switches, plans and customers by name.
func DiffFiles(old, conf *config.Config) []Difference {
	a, b, f := *old, *conf, &fileDiff{names: map[string]string{}}
	narrow(f, "routes", &a.Routes, &b.Routes, func(r *config.Route) string { return r.Name })
	narrow(f, "pools", &a.Pools, &b.Pools, func(p *config.Pool) string { return p.Name })
	narrow(f, "policies", &a.Policies, &b.Policies, func(p *config.Policy) string { return p.Name })
	narrow(f, "switches", &a.Switches, &b.Switches, func(s *config.Switch) string { return s.Name })
	narrow(f, "plans", &a.Plans, &b.Plans, func(p *config.Plan) string { return p.Name })
	narrow(f, "customers", &a.Customers, &b.Customers, func(c *config.Customer) string { return c.Name })
	all := f.whole
	was, now := f.values(a.Values()), f.values(b.Values())
	for _, d := range differences(f.values(a.Unredacted()), f.values(b.Unredacted()), false) {
		all = append(all, Difference{Path: d.Path, Old: config.Redact(d.Path, was[d.Path]), New: config.Redact(d.Path, now[d.Path])})
	}
	if len(all) > maxFileDiff {
		all = append(all[:maxFileDiff:maxFileDiff], Difference{Path: "…", New: "additional differences are not listed"})
	}
	return all
}

type fileDiff struct {
	whole []Difference      // added and removed items
	names map[string]string // routes.login by routes[0]
}

// narrow leaves only the changed items in two lists, so that a large file is cheap to compare.
func narrow[T any](f *fileDiff, section string, old, now *[]T, name func(*T) string) {
	gone := map[string]*T{}
	for i := range *old {
		gone[section+"."+name(&(*old)[i])] = &(*old)[i]
	}
	items := *now
	*old, *now = nil, nil
	for i := range items {
		path := section + "." + name(&items[i])
		if was := gone[path]; was == nil {
			f.whole = append(f.whole, Difference{Path: path, New: "added"})
		} else if len(*now) <= maxFileDiff && !reflect.DeepEqual(was, &items[i]) {
			f.names[fmt.Sprintf("%s[%d]", section, len(*now))] = path
			*old, *now = append(*old, *was), append(*now, items[i])
		}
		delete(gone, path)
	}
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		f.whole = append(f.whole, Difference{Path: path, Old: "present"})
	}
}

func (f *fileDiff) values(settings []config.Setting) map[string]any {
	values := map[string]any{}
	for _, s := range settings {
		if item, rest, _ := strings.Cut(s.Key, "."); f.names[item] != "" {
			s.Key = f.names[item] + "." + rest
		}
		flatten(values, s.Key, s.Value)
	}
	return values
}

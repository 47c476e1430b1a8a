package overlay

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/config/resolved"
)

// maxFileDiff bounds the differences that are kept of a reload.
const maxFileDiff = 200

// DiffFiles compares two configurations. It matches routes, pools, policies, switches, plans and customers by name.
func DiffFiles(old, conf *config.Config) []Difference {
	all := diffFiles(newVersion(old, nil), newVersion(conf, nil), maxFileDiff)
	for i, d := range all { // Viewers may read the history, so it also hides what only might be a secret.
		all[i] = Difference{Path: d.Path, Old: config.Redact(d.Path, d.Old), New: config.Redact(d.Path, d.New)}
	}
	if len(all) > maxFileDiff {
		all = append(all[:maxFileDiff:maxFileDiff], Difference{Path: "…", New: "additional differences are not listed"})
	}
	return all
}

// DiffReviews is DiffFiles without a bound, and hides only secrets. It compares variables and secrets by their references.
func DiffReviews(old, next *config.Review) []Difference {
	return diffFiles(newVersion(old.Config, old.References), newVersion(next.Config, next.References), math.MaxInt)
}

func diffFiles(was, now *version, most int) []Difference {
	f := &fileDiff{was: was, now: now, most: most, lists: newListChanges(most)}
	old, next := was.conf, now.conf // These copies stay whole.
	a, b := &was.conf, &now.conf
	narrow(f, "routes", &a.Routes, &b.Routes, func(r *config.Route) string { return r.Name })
	narrow(f, "pools", &a.Pools, &b.Pools, func(p *config.Pool) string { return p.Name })
	narrow(f, "policies", &a.Policies, &b.Policies, func(p *config.Policy) string { return p.Name })
	narrow(f, "switches", &a.Switches, &b.Switches, func(s *config.Switch) string { return s.Name })
	narrow(f, "plans", &a.Plans, &b.Plans, func(p *config.Plan) string { return p.Name })
	narrow(f, "customers", &a.Customers, &b.Customers, func(c *config.Customer) string { return c.Name })
	f.reduceAddressLists()
	f.compare("", was.values(), now.values())
	if len(f.all) <= most { // Otherwise narrow may have skipped changed values.
		f.addAutoKeys(&old, &next)
	}
	return f.all
}

// addAutoKeys reports the keys whose behavior changes although their values don't.
func (f *fileDiff) addAutoKeys(old, next *config.Config) {
	reported := map[string]bool{}
	for _, d := range f.all {
		reported[d.Path] = true
	}
	for p := range resolved.Pairs(old, next) {
		if !p.Differs() || reported[p.Path()] {
			continue
		}
		d := Difference{Path: p.Path(), Old: p.Old.Value(), New: p.New.Value()}
		if d.Old == d.New { // Another key has changed what auto means.
			d.Old, d.New = "auto ("+p.Old.Auto()+")", "auto ("+p.New.Auto()+")"
		}
		f.all = append(f.all, d)
	}
}

// reduceAddressLists leaves only the changes in long address lists, so that a new version of a large file is cheap to compare.
// It follows narrow, which has paired and copied the routes.
func (f *fileDiff) reduceAddressLists() {
	referred := map[string]bool{} // A reference belongs to an index, so its list must stay whole.
	for _, v := range []*version{f.was, f.now} {
		for path := range v.references {
			referred[path[:max(strings.LastIndexByte(path, '['), 0)]] = true
		}
	}
	reduce := func(owner, key string, was, now **[]string) {
		if !referred[owner+key] {
			*was, *now = f.lists.reduce(cmp.Or(f.now.names[owner], owner)+key, *was, *now)
		}
	}
	a, b := &f.was.conf, &f.now.conf
	for i := range b.Routes {
		reduce(fmt.Sprintf("routes[%d]", i), ".allow", &a.Routes[i].Allow, &b.Routes[i].Allow)
		reduce(fmt.Sprintf("routes[%d]", i), ".deny", &a.Routes[i].Deny, &b.Routes[i].Deny)
	}
	a.Listeners = slices.Clone(a.Listeners)
	b.Listeners = slices.Clone(b.Listeners)
	for i := range min(len(a.Listeners), len(b.Listeners)) {
		if was, now := &a.Listeners[i], &b.Listeners[i]; was.Name == now.Name {
			reduce(fmt.Sprintf("listeners[%d]", i), ".allow", &was.Allow, &now.Allow)
			reduce(fmt.Sprintf("listeners[%d]", i), ".deny", &was.Deny, &now.Deny)
		}
	}
}

// version is one side of a comparison.
type version struct {
	conf       config.Config               // This copy keeps only the named items that have changed.
	names      map[string]string           // It maps a path in conf, such as routes[0], to one such as routes.login.
	references map[string]config.Reference // The keys are paths in conf.

	ofItems map[string]map[string]config.Reference // It has the references of the original named items, by item and key.
}

var inNamedItem = regexp.MustCompile(`^(routes|pools|policies|switches|plans|customers)\[`)

func newVersion(conf *config.Config, references map[string]config.Reference) *version {
	v := &version{
		conf:       *conf,
		names:      map[string]string{},
		references: map[string]config.Reference{},
		ofItems:    map[string]map[string]config.Reference{},
	}
	for path, reference := range references {
		if !inNamedItem.MatchString(path) {
			v.references[path] = reference
			continue
		}
		item, key, _ := strings.Cut(path, ".")
		if v.ofItems[item] == nil {
			v.ofItems[item] = map[string]config.Reference{}
		}
		v.ofItems[item][key] = reference
	}
	return v
}

// keep records that the named item at the path original is now at the path kept.
func (v *version) keep(name, original, kept string) {
	v.names[kept] = name
	for key, reference := range v.ofItems[original] {
		v.references[kept+"."+key] = reference
	}
}

// value is a single value of a configuration.
type value struct {
	steps           []string // This is the rest of its path, such as .match, .hosts and [0].
	compared, shown any
}

var stepMarker = strings.NewReplacer(".", "\x00.", "[", "\x00[")

// steps splits a path in v.conf, and replaces the index of a named item with its name.
func (v *version) steps(path string) []string {
	steps := strings.Split(stepMarker.Replace(path), "\x00")
	first, _, _ := strings.Cut(path, ".")
	if name, isNamed := v.names[first]; isNamed {
		return slices.Replace(steps, 0, 2, name)
	}
	return steps
}

func (v *version) values() (all []value) {
	references := maps.Clone(v.references) // It keeps those that no value has used.
	redacted := v.conf.Values()
	for i, s := range v.conf.Unredacted() {
		if _, isEmptyList := s.Value.([]any); isEmptyList {
			continue
		}
		one := value{steps: v.steps(s.Key), compared: s.Value, shown: redacted[i].Value}
		if reference, ok := references[s.Key]; ok {
			// A value that is partly redacted keeps that form, because the reference has the same text.
			if one.shown == one.compared {
				one.shown = reference.Shown
			}
			one.compared = string(reference.Text)
			delete(references, s.Key)
		}
		all = append(all, one)
	}
	// Values omits some keys that have their default, but a variable can still change them.
	for _, path := range slices.Sorted(maps.Keys(references)) {
		all = append(all, value{steps: v.steps(path), compared: string(references[path].Text), shown: references[path].Shown})
	}
	return all
}

type fileDiff struct {
	was, now *version
	most     int // It bounds the changed items of a section.
	lists    *listChanges
	all      []Difference
}

// narrow reports the added and removed items of two lists. It leaves only the changed ones in them, so that a large file is
// cheap to compare.
func narrow[T any](f *fileDiff, section string, old, now *[]T, name func(*T) string) {
	oldItems, items := *old, *now
	*old, *now = nil, nil
	gone := map[string]int{}
	for j := range oldItems {
		gone[name(&oldItems[j])] = j
	}
	pathAt := func(i int) string { return fmt.Sprintf("%s[%d]", section, i) }
	previous := 0
	for i := range items {
		own := name(&items[i])
		path := section + "." + own
		j, existed := gone[own]
		if !existed {
			f.all = append(f.all, Difference{Path: path, New: "added"})
			continue
		}
		delete(gone, own)
		if section == "routes" && j < previous { // The first route that matches gets the request.
			other := name(&oldItems[previous])
			f.all = append(f.all, Difference{Path: section, Old: own + " before " + other, New: other + " before " + own})
		}
		previous = j
		isSame := reflect.DeepEqual(&oldItems[j], &items[i]) && maps.Equal(f.was.ofItems[pathAt(j)], f.now.ofItems[pathAt(i)])
		if !isSame && len(*now) <= f.most {
			f.was.keep(path, pathAt(j), pathAt(len(*now)))
			f.now.keep(path, pathAt(i), pathAt(len(*now)))
			*old, *now = append(*old, oldItems[j]), append(*now, items[i])
		}
	}
	for _, own := range slices.Sorted(maps.Keys(gone)) {
		f.all = append(f.all, Difference{Path: section + "." + own, Old: "present"})
	}
}

// compare reports the differences between the values at and below path. One side may be empty.
func (f *fileDiff) compare(path string, was, now []value) {
	switch {
	case len(was) == 0 || len(now) == 0 || isSingle(was) != isSingle(now):
		for _, v := range withoutEmpty(was) {
			f.add(path+strings.Join(v.steps, ""), v.shown, nil)
		}
		for _, v := range withoutEmpty(now) {
			f.add(path+strings.Join(v.steps, ""), nil, v.shown)
		}
	case isSingle(was):
		if was[0].compared != now[0].compared {
			f.add(path, was[0].shown, now[0].shown)
		}
	case was[0].steps[0] == "[0]":
		f.compareLists(path, byStep(was), byStep(now))
	default:
		a, b := byStep(was), byStep(now)
		both := maps.Clone(a)
		maps.Copy(both, b)
		for _, step := range slices.Sorted(maps.Keys(both)) {
			f.compare(path+step, a[step], b[step])
		}
	}
}

// unorderedLists are the keys of the lists whose order has no effect.
var unorderedLists = []string{"allow", "deny", "trusted_proxies", "hosts", "methods", "routes", "endpoints", "scopes", "tokens", "kinds"}

// compareLists skips the items that both lists have, so that an inserted item doesn't make all later ones differ. It pairs the
// remaining items in order.
func (f *fileDiff) compareLists(path string, was, now map[string][]value) {
	step := func(i int) string { return fmt.Sprintf("[%d]", i) }
	unmatched := map[string][]int{}
	for j := range len(was) {
		content := contentOf(was[step(j)])
		unmatched[content] = append(unmatched[content], j)
	}
	origins := make([]int, len(now)) // It has each item's old index, or -1.
	for i := range origins {
		origins[i] = -1
		if content := contentOf(now[step(i)]); len(unmatched[content]) > 0 {
			origins[i] = unmatched[content][0]
			unmatched[content] = unmatched[content][1:]
		}
	}
	left := slices.Concat(slices.Collect(maps.Values(unmatched))...)
	slices.Sort(left)
	for i := range origins {
		if origins[i] < 0 && len(left) > 0 {
			origins[i], left = left[0], left[1:]
		}
		f.compare(path+step(i), was[step(origins[i])], now[step(i)])
	}
	for _, j := range left {
		f.compare(path+step(j), was[step(j)], nil)
	}
	origins = slices.DeleteFunc(origins, func(j int) bool { return j < 0 })
	if key := path[strings.LastIndexByte(path, '.')+1:]; !slices.IsSorted(origins) && !slices.Contains(unorderedLists, key) {
		f.add(path, "previous order", "new order")
	}
}

func (f *fileDiff) add(path string, old, now any) {
	f.all = append(f.all, Difference{Path: f.lists.restore(path, now == nil), Old: old, New: now})
}

func isSingle(values []value) bool { return len(values[0].steps) == 0 }

// byStep groups values by their first step, and removes that step.
func byStep(values []value) map[string][]value {
	groups := map[string][]value{}
	for _, v := range values {
		step := v.steps[0]
		v.steps = v.steps[1:]
		groups[step] = append(groups[step], v)
	}
	return groups
}

// contentOf returns a text that is the same only for equal items.
func contentOf(item []value) string {
	var b strings.Builder
	for _, v := range item {
		fmt.Fprintf(&b, "%s=%#v;", v.steps, v.compared)
	}
	return b.String()
}

// withoutEmpty omits the unused keys of an added or removed section, unless the section has no others.
func withoutEmpty(values []value) []value {
	used := slices.DeleteFunc(slices.Clone(values), func(v value) bool { return v.compared == "" || v.compared == false })
	if len(used) == 0 {
		return values
	}
	return used
}

package config

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
)

// A file that has gone, or that ends early at a line's end, leaves a valid configuration. Only the previous one shows what is
// missing from it.

// maxOpenings bounds each list that [Config.OpenedSince] returns. One more entry says if there are others.
const maxOpenings = 20

// Exposure is a protection that an edit has removed.
type Exposure struct {
	// Kind is route, listener, policy, plan or customer, and Name is the one that had the protection. Both are empty in a
	// remark that the list is incomplete.
	Kind, Name string
	Message    string
}

// ExposedSince returns the protections of previous that c lacks. Neither Config may have stored changes.
func (c *Config) ExposedSince(previous *Config) []Exposure {
	damage := c.Inputs().damageSince(previous.Inputs())
	maps.DeleteFunc(damage, func(_, cause string) bool { return cause != fileGone }) // A shorter file is an ordinary edit.
	o := &openings{was: previous, now: c, damage: damage, current: routeIndexes(c), onlyLosses: true}
	o.findInListeners()
	o.findInRoutes()
	o.findExposures()
	o.findInLimits()
	o.findPlansWithoutRoutes()
	o.hideSecrets()
	return o.all
}

// OpenedSince returns the guards and limits that previous had from included files, address lists and shared settings, and that c
// lacks. suspect has those that open a route because its file has gone or is cut short. Neither Config may have stored changes.
func (c *Config) OpenedSince(previous *Config) (all, suspect Faults) {
	if !previous.isComposed() {
		return nil, nil
	}
	o := &openings{was: previous, now: c, damage: c.Inputs().damageSince(previous.Inputs()), current: routeIndexes(c)}
	if isTruncated(previous.source.text, c.source.text) {
		o.damage[previous.source.name] = fileCut
	}
	o.findInListeners()
	o.findInRoutes()
	o.findExposures()
	o.findInLimits()
	o.findPoliciesWithoutRoutes()
	o.findPlansWithoutRoutes()
	findCutItems(o, "policies", "policy", previous.Policies, c.Policies, func(p *Policy) string { return p.Name })
	findCutItems(o, "plans", "plan", previous.Plans, c.Plans, func(p *Plan) string { return p.Name })
	findCutItems(o, "customers", "customer", previous.Customers, c.Customers, func(c *Customer) string { return c.Name })
	o.findInLists()
	o.hideSecrets()
	return faultsOf(o.all), faultsOf(o.suspect)
}

func faultsOf(exposures []Exposure) (all Faults) {
	for _, e := range exposures {
		all = append(all, Fault{Message: e.Message})
	}
	return all
}

// hideSecrets takes the secrets of both configurations out of the messages, because an example request may have one in its path.
func (o *openings) hideSecrets() {
	if len(o.all)+len(o.suspect) == 0 {
		return
	}
	for _, c := range []*Config{o.was, o.now} {
		c.source.hiderOnce.Do(func() { c.source.hider = c.Secrets().Hider(c) })
		for _, list := range [][]Exposure{o.all, o.suspect} {
			for i := range list {
				list[i].Message = c.source.hider(list[i].Message)
			}
		}
	}
}

// isComposed reports whether c has included files, address lists or shared settings.
func (c *Config) isComposed() bool { return len(c.source.spans) > 0 || len(c.source.shared) > 0 }

const (
	fileGone        = "is no longer included"
	fileCut         = "is truncated"
	fileMovedAndCut = "was renamed and truncated"
)

// damageSince says what has happened to each file that is gone or cut short.
func (in *Inputs) damageSince(previous *Inputs) map[string]string {
	var added [][]byte
	for path, now := range in.files {
		_, existed := previous.files[path]
		definesSomething := bytes.Contains(now.text, []byte("name")) // A new file may have only the usual header.
		if !existed && definesSomething {
			added = append(added, now.text)
		}
	}
	damage := map[string]string{}
	for path, was := range previous.files {
		isRemainder := func(text []byte) bool { return isTruncated(was.text, text) }
		switch now, exists := in.files[path]; {
		case !exists && slices.ContainsFunc(added, isRemainder):
			damage[path] = fileMovedAndCut
		case !exists:
			damage[path] = fileGone
		case isRemainder(now.text):
			damage[path] = fileCut
		}
	}
	return damage
}

func isTruncated(was, now []byte) bool {
	rest, isPrefix := bytes.CutPrefix(was, now)
	return isPrefix && len(bytes.TrimSpace(rest)) > 0
}

// openings compares two configurations.
type openings struct {
	was, now     *Config
	current      map[string]int // It has the indexes of the current routes by name.
	damage       map[string]string
	all, suspect []Exposure

	// onlyLosses compares the main file's routes too, and omits what only looks like a mistake.
	onlyLosses bool
}

// owner is what had a protection. See [Exposure].
type owner struct{ kind, name string }

func (o *openings) isCut(file string) bool {
	return o.damage[file] == fileCut || o.damage[file] == fileMovedAndCut
}

func (o *openings) add(list *[]Exposure, of owner, file, message string) {
	if cause := o.damage[file]; cause != "" {
		message = file + " " + cause + ", so " + message
	} else if file != "" {
		message = "in " + file + ", " + message
	}
	if len(*list) < maxOpenings {
		*list = append(*list, Exposure{Kind: of.kind, Name: of.name, Message: message})
	} else if len(*list) == maxOpenings {
		*list = append(*list, Exposure{Message: fmt.Sprintf("more access controls are missing than the %d listed here", maxOpenings)})
	}
}

// addRoute reports the previous route i.
func (o *openings) addRoute(i int, format string, args ...any) {
	file, _ := o.was.source.fileOf("routes", i)
	route := owner{"route", o.was.Routes[i].Name}
	o.add(&o.all, route, file, fmt.Sprintf(format, args...))
	if o.isInDamagedFile(i) {
		o.add(&o.suspect, route, file, fmt.Sprintf(format, args...))
	}
}

// isInDamagedFile reports whether the previous route i is from an included file that has gone or is cut short.
// The main file doesn't count, because an edit of it is never refused.
func (o *openings) isInDamagedFile(i int) bool {
	file, _ := o.was.source.fileOf("routes", i)
	return o.damage[file] != "" && file != o.was.source.name
}

// ProtectedFiles returns the included files that have protected or internal routes, relative to the main file's directory.
func (c *Config) ProtectedFiles() (files []string) {
	for i := range c.Routes {
		r := &c.Routes[i]
		if file := c.routeFile(i); file != "" && file != c.source.name && c.closesItsPaths(r) {
			if relative, err := filepath.Rel(filepath.Dir(c.source.name), file); err == nil {
				file = relative
			}
			files = append(files, filepath.ToSlash(file))
		}
	}
	return slices.Compact(files)
}

func routeIndexes(c *Config) map[string]int {
	indexes := make(map[string]int, len(c.Routes))
	for i := range c.Routes {
		indexes[c.Routes[i].Name] = i
	}
	return indexes
}

// findInRoutes reports the routes that have lost some of their own access controls.
func (o *openings) findInRoutes() {
	var pages []int
	for i := range o.was.Routes {
		was := &o.was.Routes[i]
		file, _ := o.was.source.fileOf("routes", i)
		isComposed := file != "" && file != o.was.source.name || o.was.source.shared[i] != nil
		if !o.onlyLosses && !isComposed && !o.isCut(file) {
			continue
		}
		if j, exists := o.current[was.Name]; !exists {
			if o.was.isMaintenancePage(was) {
				pages = append(pages, i)
			}
		} else if lost := lostGuard(was, &o.now.Routes[j], o.isCut(file)); lost != "" {
			o.addRoute(i, "the route %s has lost %s", was.Name, lost)
		} else if main := o.was.source.name; o.isCut(main) && o.was.source.shared[i] != nil && !o.now.Routes[j].hasGuardsOf(was) {
			o.add(&o.all, owner{"route", was.Name}, main, "the route "+was.Name+" has lost some of its shared access controls")
		}
	}
	if len(pages) > 0 && !o.onlyLosses {
		o.findAfterMaintenance(pages)
	}
}

// lostGuard names what a route no longer has, or returns "". In a file that is cut short, any change of a guard is a loss.
func lostGuard(was, now *Route, isCut bool) string {
	switch {
	case now.OnlyRefuses():
	case was.Auth.restrictsAnonymous() && now.Auth == nil:
		return "its auth"
	case was.Auth != nil && !was.Auth.Optional && now.Auth.Optional:
		return "its auth requirement, because auth.optional is now true"
	case was.Auth != nil && now.Auth != nil && len(was.Auth.Scopes) > 0 && len(now.Auth.Scopes) == 0:
		return "its scopes"
	case was.Auth != nil && now.Auth.Accepts("jwt") && dropsAClaim(was.Auth.JWT.Claims, now.Auth.JWT.Claims):
		return "a required claim"
	case was.Match.Listeners != nil && now.Match.Listeners == nil:
		return "its listeners"
	case was.Allow != nil && now.Allow == nil:
		return "its allow list"
	case was.Deny != nil && now.Deny == nil:
		return "its deny list"
	case isCut && !now.hasGuardsOf(was):
		return "some of its access controls"
	case isCut && !reflect.DeepEqual(was.Match, now.Match):
		return "some of its match conditions"
	}
	return ""
}

// dropsAClaim reports whether there are now fewer rules for some claim, or fewer that list its values.
func dropsAClaim(was, now []Claim) bool {
	strictness := func(claims []Claim, name string) (n int) {
		for _, c := range claims {
			if c.Name == name {
				n += 1 + min(len(c.Values), 1)
			}
		}
		return n
	}
	return slices.ContainsFunc(was, func(c Claim) bool { return strictness(now, c.Name) < strictness(was, c.Name) })
}

// findInLimits reports the policies and suspensions that were lost with a file or its end.
func (o *openings) findInLimits() {
	policies := namesOf(o.now.Policies, func(p *Policy) string { return p.Name })
	for i := range o.was.Policies {
		p := &o.was.Policies[i]
		file, _ := o.was.source.fileOf("policies", i)
		hasRoutes := len(p.Routes) == 0 || slices.ContainsFunc(p.Routes, o.now.known.routes.has)
		if o.damage[file] != "" && hasRoutes && !policies.has(p.Name) {
			o.add(&o.all, owner{"policy", p.Name}, file, "the policy "+p.Name+" no longer limits requests")
		}
	}
	refused := map[string]bool{}
	for i := range o.now.Customers {
		refused[o.now.Customers[i].Name] = o.now.Customers[i].Suspended
	}
	admitsUnknown := o.now.AdmitsUnknownCustomers()
	for i := range o.was.Customers {
		was := &o.was.Customers[i]
		file, _ := o.was.source.fileOf("customers", i)
		isRefused, exists := refused[was.Name]
		passes := !isRefused && (exists || admitsUnknown)
		if o.damage[file] != "" && was.Suspended && passes {
			o.add(&o.all, owner{"customer", was.Name}, file, "the customer "+was.Name+" is no longer suspended")
		}
	}
}

// findPoliciesWithoutRoutes reports the policies that have lost their last route, and so apply to all routes instead of none.
func (o *openings) findPoliciesWithoutRoutes() {
	policyRoutes := func(p *Policy) (string, []string) { return p.Name, p.Routes }
	for _, i := range withoutRoutes(o.was.Policies, o.now.Policies, policyRoutes) {
		name := o.was.Policies[i].Name
		o.add(&o.all, owner{"policy", name}, "", "the policy "+name+" no longer lists any routes, so it now limits all of them")
	}
}

// findPlansWithoutRoutes reports the plans that have lost their last route, and so allow all routes instead of none.
func (o *openings) findPlansWithoutRoutes() {
	planRoutes := func(p *Plan) (string, []string) { return p.Name, p.Routes }
	for _, i := range withoutRoutes(o.was.Plans, o.now.Plans, planRoutes) {
		name := o.was.Plans[i].Name
		if file, _ := o.was.source.fileOf("plans", i); !o.isCut(file) { // Otherwise findCutItems reports it.
			o.add(&o.all, owner{"plan", name}, "", "the plan "+name+" no longer lists any routes, so it now allows all of them")
		}
	}
}

// withoutRoutes returns the indexes of the previous items that listed routes, and now list none.
func withoutRoutes[T any](was, now []T, describe func(*T) (name string, routes []string)) (found []int) {
	listsNone := map[string]bool{}
	for j := range now {
		name, routes := describe(&now[j])
		listsNone[name] = len(routes) == 0
	}
	for i := range was {
		if name, routes := describe(&was[i]); len(routes) > 0 && listsNone[name] {
			found = append(found, i)
		}
	}
	return found
}

// findCutItems reports the items of a section that have lost settings with the end of their file, such as a quota's scope.
func findCutItems[T any](o *openings, section, kind string, was, now []T, nameOf func(*T) string) {
	cut := map[string]int{}
	for i := range was {
		if file, _ := o.was.source.fileOf(section, i); o.isCut(file) {
			cut[nameOf(&was[i])] = i
		}
	}
	for j := range now {
		i, isCut := cut[nameOf(&now[j])]
		if !isCut {
			continue
		}
		if keys := changedKeys(reflect.ValueOf(was[i]), reflect.ValueOf(now[j])); keys != nil {
			file, _ := o.was.source.fileOf(section, i)
			name := nameOf(&now[j])
			o.add(&o.all, owner{kind, name}, file, fmt.Sprintf("the %s %s has lost some of its settings (%s)", kind, name, firstFew(keys)))
		}
	}
}

// changedKeys returns the keys whose values differ in two structs of one type.
func changedKeys(a, b reflect.Value) (keys []string) {
	for _, f := range layoutOf(a.Type()).fields {
		if !reflect.DeepEqual(a.Field(f.index).Interface(), b.Field(f.index).Interface()) {
			keys = append(keys, f.key)
		}
	}
	return keys
}

// findInListeners reports the listeners that have lost an address list.
func (o *openings) findInListeners() {
	for i := range o.was.Listeners {
		was := &o.was.Listeners[i]
		hasLostList := func(l Listener) bool {
			return l.Name == was.Name && (was.Allow != nil && l.Allow == nil || was.Deny != nil && l.Deny == nil)
		}
		if slices.ContainsFunc(o.now.Listeners, hasLostList) {
			o.add(&o.all, owner{"listener", was.Name}, "", "the listener "+was.Name+" has lost its allow or deny list")
		}
	}
}

// maxRemovedLines is how many whole lines an edit may remove from the end of a deny list without a warning.
const maxRemovedLines = 10

// findInLists reports the address lists that now end in the middle of a line, and the deny lists that have lost many lines at their end.
func (o *openings) findInLists() {
	for _, file := range slices.Compact(slices.Sorted(maps.Values(o.now.Inputs().lists))) {
		if o.damage[file] != fileCut {
			continue
		}
		kept := o.now.Inputs().files[file].text
		lost := o.was.Inputs().files[file].text[len(kept):]
		endsWithLine := bytes.HasSuffix(kept, []byte("\n")) || lost[0] == '\n' || lost[0] == '\r'
		switch {
		case o.now.source.denyFiles[file] && (!endsWithLine || bytes.Count(lost, []byte("\n")) > maxRemovedLines):
			o.add(&o.all, owner{}, file, "the addresses that were at the end of the file are no longer denied")
		case !endsWithLine && cutsAnAddress(kept, lost):
			o.add(&o.all, owner{}, file, "its last line now allows other addresses than before")
		}
	}
}

// cutsAnAddress reports whether a list was cut within an address or range, as when 192.0.0.0/24 becomes 192.0.0.0/2.
func cutsAnAddress(kept, lost []byte) bool {
	lastLine := kept[bytes.LastIndexByte(kept, '\n')+1:]
	return len(bytes.TrimSpace(lastLine)) > 0 && !bytes.ContainsAny(lastLine, "#;") && !bytes.ContainsAny(lost[:1], " \t#;")
}

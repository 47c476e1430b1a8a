package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config/addrlist"
	"weir/internal/config/yamltree"
)

// object is keys and values in file order. It marshals as a JSON object and as a YAML mapping.
type object []member

type member struct {
	key   string
	value any // string, bool, int64, float64, object or []any
}

// MarshalJSON writes the members in order.
func (o object) MarshalJSON() ([]byte, error) {
	members := make([]string, len(o))
	for i, m := range o {
		value, err := json.Marshal(m.value)
		if err != nil {
			return nil, err
		}
		members[i] = `"` + m.key + `":` + string(value) // keys are tags or names, and need no escaping
	}
	return []byte("{" + strings.Join(members, ",") + "}"), nil
}

// Redacted returns the effective configuration for marshalling as JSON, with the file's keys and units. What [Secrets] hides
// appears as "[redacted]" or as the ${NAME} that it comes from, and file contents appear as their path. An address file
// appears as its addresses, unless it has more than 10,000.
func (c *Config) Redacted() any { return dumperFor(c.source, addrlist.MaxShown).redact(c) }

// MarshalJSON writes Redacted.
func (c *Config) MarshalJSON() ([]byte, error) { return json.Marshal(c.Redacted()) }

// dumper turns values into objects, lists, strings, numbers and bools.
type dumper struct {
	secret func(Secret) string

	lists         *addrlist.Lists // It may be nil.
	mostAddresses int             // A longer address file of these lists appears as its path.

	keepsAuto bool // Listed auto keys appear even if they are nil or sparse.

	omitsDefaultSections bool // a shortcut for the search for secrets
}

// dumperFor returns a dumper that shortens the address lists of a document, which may be nil.
func dumperFor(s *document, mostAddresses int) dumper {
	d := plainly
	if s != nil {
		d.lists = s.addressLists
		d.mostAddresses = mostAddresses
	}
	return d
}

func (d dumper) redact(c *Config) any {
	return redactor{Secrets: c.Secrets()}.tree("", d.dump(reflect.ValueOf(c).Elem()), false)
}

// plainly shows what defaults and constants of the schema are.
var plainly = dumper{secret: Secret.String}

func (d dumper) dump(v reflect.Value) any {
	if isKeys(v.Type()) { // Interface would copy the whole section.
		return d.dumpStruct(v)
	}
	switch x := v.Interface().(type) {
	case Secret:
		return d.secret(x)
	case time.Duration:
		return printable.ExactDuration(x)
	case Size:
		return x.String()
	case Percent:
		return x.String()
	case Amount:
		if x.Share != 0 {
			return x.String()
		}
		return x.Units
	case Window:
		return x.String()
	case []string:
		v = reflect.ValueOf(d.lists.Shorten(x, d.mostAddresses))
	}
	switch v.Kind() {
	case reflect.Pointer:
		return d.dump(v.Elem())
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = d.dump(v.Index(i))
		}
		return list
	case reflect.Map:
		o := object{}
		for _, key := range sortedKeys(v) {
			o = append(o, member{key.String(), d.dump(v.MapIndex(key))})
		}
		return o
	case reflect.Int, reflect.Int64:
		return v.Int()
	case reflect.Float64:
		return v.Float()
	case reflect.Bool:
		return v.Bool()
	}
	return v.String()
}

// dumpStruct leaves out what is not there (a nil pointer, no amount), what this version never has in force, and a body that came from a
// file.
func (d dumper) dumpStruct(v reflect.Value) any {
	l := layoutOf(v.Type())
	if l.alone != nil && isAlone(v, l) {
		return d.dump(v.Field(l.alone.index))
	}
	o := make(object, 0, len(l.fields))
	respond, isRespond := reflect.TypeAssert[Respond](v)
	policy, _ := reflect.TypeAssert[Policy](v)
	override, _ := reflect.TypeAssert[Override](v)
	for i := range l.fields {
		f := &l.fields[i]
		value := v.Field(f.index)
		if d.omitsDefaultSections && isKeys(f.typ) && reflect.DeepEqual(value.Interface(), l.defaults.Field(f.index).Interface()) {
			continue
		}
		isKept := d.keepsAuto && f.auto == autoListed
		if isKept && value.Kind() == reflect.Pointer && value.IsNil() {
			o = append(o, member{f.key, autoWord})
			continue
		}
		if (f.later != "" && f.enum == nil) || (value.Kind() == reflect.Pointer && value.IsNil()) || (value.Type() == amountType && value.IsZero()) {
			continue
		}
		if f.key == "burst" && value.Type() == amountType && value.Field(0).Int() < 0 { // it follows a limit that has none
			continue
		}
		if f.key == "burst" && override.keepsBurst { // It depends on the client's plan, and a number would fix it when the view is sent back.
			continue
		}
		isStated := f.key == "prepaid" && policy.statesPrepaid // A file without the key may be rejected.
		isSparse := f.sparse == "view" && !isKept && !isStated
		if isSparse && l.isDefault(v, f) && policy.differs&(1<<f.index) == 0 {
			continue
		}
		if text := f.wordFor(value); text != "" {
			o = append(o, member{f.key, wordValue(text)})
			continue
		}
		if isRespond && f.key == "body" && respond.File != "" {
			continue
		}
		if isRespond && f.key == "status" && respond.Status == 0 {
			continue
		}
		if f.list && len(splitList(value.String())) > 1 {
			value = reflect.ValueOf(splitList(value.String()))
		}
		o = append(o, member{f.key, d.dump(value)})
	}
	return o
}

// isAlone says whether a single value says all that v holds.
func isAlone(v reflect.Value, l *layout) bool {
	for i := range l.fields {
		if f := &l.fields[i]; f != l.alone && !l.isDefault(v, f) {
			return false
		}
	}
	return true
}

// View returns the effective policy for marshalling as JSON, with the file's keys and units.
func (p *Policy) View() any { return plainly.dump(reflect.ValueOf(p).Elem()) }

// View returns the effective section for marshalling as JSON. [Config.WithBackpressure] accepts the result.
func (b *Backpressure) View() any { return plainly.dump(reflect.ValueOf(b).Elem()) }

// Setting is one value of the effective configuration.
type Setting struct {
	Key    string `json:"key"` // routes[2].match.path
	Value  any    `json:"value"`
	Source string `json:"source"` // a flag, a variable, file:line, or "default"

	// Auto says what applies if the key is auto. The admin API and weir config fill it in.
	Auto string `json:"auto,omitempty"`
}

// Settings lists every value of Redacted with its source, and says which variables name a key but were ignored.
func (c *Config) Settings() (all []Setting, ignored []string) {
	return c.SettingsOver(func(string) string { return "" })
}

// SettingsOver is Settings for a file with values laid over it. over returns the source of such a value, and "" for all others.
func (c *Config) SettingsOver(over func(path string) string) (all []Setting, ignored []string) {
	d := dumperFor(c.source, addrlist.MaxShown)
	d.keepsAuto = true
	all = c.withoutNominalLevels(valuesIn(d.redact(c)))
	policies := make(map[string]int, len(c.Policies))
	for i := range c.Policies {
		policies[c.Policies[i].Name] = i
	}
	for i := range all {
		all[i].Source = c.origin(all[i].Key, over, policies)
	}
	return all, c.source.ignored
}

// withoutNominalLevels lists omitted priority levels as auto, because the same levels behave differently once they are written.
func (c *Config) withoutNominalLevels(all []Setting) []Setting {
	isLevel := func(s Setting) bool { return strings.HasPrefix(s.Key, PriorityLevelsKey) }
	first := slices.IndexFunc(all, isLevel)
	if first < 0 || c.Given(PriorityLevelsKey) {
		return all
	}
	return slices.Insert(slices.DeleteFunc(all, isLevel), first, Setting{Key: PriorityLevelsKey, Value: autoWord})
}

// Values is Settings without the sources, and with the addresses of every file.
func (c *Config) Values() []Setting { return valuesIn(plainly.redact(c)) }

// Unredacted is Values with conditions, variables and header values in clear text. It is for comparing, never for showing.
func (c *Config) Unredacted() []Setting { return valuesIn(plainly.dump(reflect.ValueOf(c).Elem())) }

func valuesIn(tree any) (all []Setting) {
	var walk func(path string, value any)
	walk = func(path string, value any) {
		if list, _ := value.([]any); len(list) > 0 {
			for i, item := range list {
				walk(fmt.Sprintf("%s[%d]", path, i), item)
			}
			return
		}
		o, isObject := value.(object)
		if !isObject {
			all = append(all, Setting{Key: path, Value: value})
		}
		for _, m := range o {
			walk(under(path, m.key), m.value)
		}
	}
	walk("", tree)
	return all
}

// origin returns the source of the value at path. An inherited value has the source of the original. policies has the
// index of each policy, by its name.
func (c *Config) origin(path string, over func(string) string, policies map[string]int) string {
	if from := over(path); from != "" {
		return from
	}
	if o, ok := c.source.overrides[path]; ok {
		return o.from
	}
	if at := strings.LastIndexByte(path, '['); at > 0 && c.source.addressLists.At(path[:at]) != nil {
		i, _ := strconv.Atoi(strings.Trim(path[at:], "[]"))
		item, place := c.source.addressLists.At(path[:at]).Origin(i)
		if place != "" {
			return place
		}
		path = fmt.Sprintf("%s[%d]", path[:at], item)
	}
	if n, given := c.source.locate(path); given {
		file, line := c.source.spans.resolve(c.source.name, n.Line)
		from := fmt.Sprintf("%s:%d", file, line)
		expand(n.Value, func(name string) (string, bool) {
			from += " ${" + name + "}"
			return "", true
		}, "text")
		return from
	}
	if c.hasDefaultScope(path) {
		return c.origin("default_scope", over, policies)
	}
	if !strings.HasPrefix(path, "pools[") && !strings.HasPrefix(path, "policies[") { // only pools and policies inherit, and scanning is slow
		return "default"
	}
	var i int
	var key string
	if _, err := fmt.Sscanf(path, "pools[%d].breaker.%s", &i, &key); err == nil {
		return c.origin("backpressure.circuit_breaker."+key, over, policies)
	}
	if _, err := fmt.Sscanf(path, "policies[%d].%s", &i, &key); err == nil {
		f := layoutOf(policyType).byKey[yamltree.Steps(key)[0]]
		value := func(i int) any { return reflect.ValueOf(c.Policies[i]).Field(f.index).Interface() }
		parent, inherits := policies[c.Policies[i].Parent]
		if inherits && reflect.DeepEqual(value(i), value(parent)) {
			return c.origin(fmt.Sprintf("policies[%d].%s", parent, key), over, policies)
		}
	}
	return "default"
}

// hasDefaultScope reports whether an omitted key is a scope that comes from default_scope.
func (c *Config) hasDefaultScope(path string) bool {
	if c.DefaultScope != "cluster" || !strings.HasSuffix(path, "].scope") {
		return false
	}
	var i int
	if _, err := fmt.Sscanf(path, "policies[%d]", &i); err == nil {
		return c.Policies[i].Parent == ""
	}
	return strings.HasPrefix(path, "shaping[")
}

package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/faulttext"
	"weir/internal/config/yamltree"
	"weir/internal/files/textfile"
)

// decoder fills structs from nodes by their tags. It never stops at a fault.
type decoder struct {
	env      func(string) (string, bool)
	expanded map[string]string // text of the file by what variables made of it
	source   *document         // nil if verbatim
	faults   *faultList
	verbatim bool     // the text comes from the network: variables are text, and no files are read
	yaml11   bool     // yes, no, on and off are booleans too
	path     []string // of the value being decoded: routes, [2], match

	auto map[string]bool // paths of the keys that are written as auto
}

// where returns the current path as text.
func (d *decoder) where() string {
	return strings.ReplaceAll(strings.Join(d.path, "."), ".[", "[")
}

func (d *decoder) fault(n *yaml.Node, format string, args ...any) {
	d.faults.add(yamltree.PlaceOf(n), d.where(), format, args...)
}

// value decodes n into v. A null leaves the default.
func (d *decoder) value(n *yaml.Node, v reflect.Value, f *field) {
	n = yamltree.Follow(n)
	if n.Style&yaml.TaggedStyle != 0 {
		d.fault(n, "the YAML tag %s is not supported: remove it", n.Tag)
		return
	}
	if yamltree.IsNull(n) {
		return
	}
	switch {
	case isKeys(v.Type()):
		d.structure(n, v, f)
	case v.Kind() == reflect.Slice:
		d.list(n, v, f)
	case f.list && n.Kind == yaml.SequenceNode:
		var items []string
		d.list(n, reflect.ValueOf(&items).Elem(), &field{key: f.key, typ: reflect.TypeOf(items)})
		v.SetString(joinList(items))
	case v.Kind() == reflect.Map:
		d.named(n, v, f)
	case v.Kind() == reflect.Pointer:
		fresh := reflect.New(v.Type().Elem())
		if fresh.Elem().Kind() == reflect.Struct {
			fresh.Elem().Set(layoutOf(fresh.Elem().Type()).defaults)
		}
		d.value(n, fresh.Elem(), f)
		v.Set(fresh)
	default:
		d.scalar(n, v, f)
	}
}

// structure decodes a mapping.
func (d *decoder) structure(n *yaml.Node, v reflect.Value, f *field) {
	l := layoutOf(v.Type())
	if l.alone != nil && n.Kind == yaml.ScalarNode {
		d.scalar(n, v.Field(l.alone.index), l.alone)
		return
	}
	if n.Kind != yaml.MappingNode {
		example := fmt.Sprintf("%s: {%s: …}", f.key, l.keys[0])
		if l.alone != nil {
			example = f.key + ": " + l.alone.def
		}
		if strings.HasSuffix(d.where(), "]") { // an item of a list has no key of its own
			example = strings.TrimPrefix(example, f.key+": ")
		}
		d.fault(n, "expected a mapping, but found %s; use `%s`", describe(n), example)
		return
	}
	given := make(map[string]bool, len(n.Content)/2)
	d.pairs(n, v, l, given, 0)
	for i := range l.fields {
		f := &l.fields[i]
		if !f.required || d.excused(f, v, l) {
			continue
		}
		d.path = append(d.path, f.key)
		if value := v.Field(f.index); value.IsZero() && !d.faults.paths[d.where()] {
			if given[f.key] {
				d.fault(yamltree.Lookup(n, f.key), "is empty; set `%s: …` (%s)", f.key, f.doc)
			} else {
				d.fault(n, "is missing; set `%s: …` (%s)", f.key, f.doc)
			}
		}
		d.path = d.path[:len(d.path)-1]
	}
}

// excused says whether a required field of v need not be there, as the key that stands for it is, right or wrong.
func (d *decoder) excused(f *field, v reflect.Value, l *layout) bool {
	if f.unless == "" {
		return false
	}
	d.path = append(d.path, f.unless)
	defer func() { d.path = d.path[:len(d.path)-1] }()
	return !v.Field(l.byKey[f.unless].index).IsZero() || d.faults.paths[d.where()]
}

// pairs decodes the keys of one mapping, its own first, then those that merge keys bring in and it does not have.
func (d *decoder) pairs(n *yaml.Node, v reflect.Value, l *layout, given map[string]bool, depth int) {
	merged := depth > 0
	lines := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := yamltree.Follow(n.Content[i]), n.Content[i+1]
		if key == nil || key.Kind != yaml.ScalarNode {
			d.fault(n.Content[i], "a key must be a plain string, as in `key: value`")
			continue
		}
		if yamltree.IsMerge(key) {
			continue
		}
		if first, twice := lines[key.Value]; twice {
			d.fault(key, "the key %s appears twice, first on line %s: remove one", quote(key.Value), d.faults.line(first))
			continue
		}
		lines[key.Value] = key.Line
		if merged && given[key.Value] {
			continue
		}
		given[key.Value] = true
		f := l.byKey[key.Value]
		if f == nil {
			if !isComposingKey(v.Type(), key.Value) {
				d.unknownKey(key, l, given)
			}
			continue
		}
		d.path = append(d.path, f.key)
		d.member(value, v.Field(f.index), f)
		d.path = d.path[:len(d.path)-1]
	}
	d.merges(n, v, l, given, depth)
}

// merges decodes what the << keys of a mapping bring in.
func (d *decoder) merges(n *yaml.Node, v reflect.Value, l *layout, given map[string]bool, depth int) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if key := yamltree.Follow(n.Content[i]); key == nil || !yamltree.IsMerge(key) {
			continue
		}
		for _, from := range yamltree.MergeSources(n.Content[i+1]) {
			m := yamltree.Follow(from)
			if m == nil || m.Kind != yaml.MappingNode {
				d.fault(n.Content[i+1], "<< requires an alias of a mapping: use <<: *name")
				continue
			}
			if depth >= yamltree.MaxMerge {
				d.fault(n.Content[i+1], "merge keys exceed the nesting limit of %d", yamltree.MaxMerge)
				return
			}
			d.pairs(m, v, l, given, depth+1)
		}
	}
}

// unknownKey records a key that the schema does not have. The key that was meant counts as given.
func (d *decoder) unknownKey(key *yaml.Node, l *layout, given map[string]bool) {
	valid := slices.Concat(l.keys, composingKeys[l.defaults.Type()])
	meant := nearest(key.Value, valid)
	known := "valid keys are " + strings.Join(valid, ", ")
	section := d.sectionOf(l)
	if foreign := findForeignKey(section, key.Value); foreign != nil {
		meant = foreign.keyIn(section)
		known = foreign.advice()
	} else if meant != "" {
		known = "did you mean " + meant + "?"
	}
	if meant != "" {
		given[meant] = true
		d.path = append(d.path, meant)
		d.faults.mark(d.where())
		d.path = d.path[:len(d.path)-1]
	}
	d.fault(key, "unknown key %s: %s", quote(key.Value), known)
}

// sectionOf returns the section of the mapping that is being decoded. The path in an API request begins at its body.
func (d *decoder) sectionOf(l *layout) string {
	switch t := l.defaults.Type(); {
	case t == reflect.TypeFor[Policy]():
		return "policies"
	case len(d.path) == 0 && t != reflect.TypeFor[Config]():
		return ""
	}
	return sectionAt(d.path)
}

// notSingle records a list or a mapping in place of a single value.
func (d *decoder) notSingle(n *yaml.Node, f *field) {
	advice := fmt.Sprintf("use `%s: value`", f.key)
	section := sectionAt(d.path[:max(0, len(d.path)-1)])
	if foreign := findForeignKey(section, f.key); foreign != nil && foreign.keyIn(section) != f.key {
		advice = foreign.advice()
	}
	d.fault(n, "expected a single value, but found %s; %s", describe(n), advice)
}

// member decodes the value of a field and refuses what this version does not do yet.
func (d *decoder) member(n *yaml.Node, v reflect.Value, f *field) {
	if f.auto != "" {
		d.valueOrAuto(n, v, f)
		return
	}
	before := len(d.faults.list)
	d.value(n, v, f)
	if f.later == "" || len(d.faults.list) > before {
		return
	}
	idle := reflect.New(f.typ).Elem()
	setDefault(idle, f)
	if !reflect.DeepEqual(v.Interface(), idle.Interface()) {
		d.fault(n, "%s", f.later)
		v.Set(idle)
	}
}

// list decodes a sequence.
func (d *decoder) list(n *yaml.Node, v reflect.Value, f *field) {
	if n.Kind != yaml.SequenceNode {
		example := "[a, b]"
		if n.Kind == yaml.ScalarNode {
			items := strings.Split(n.Value, ",")
			for i, item := range items {
				items[i] = faulttext.Pastable(strings.TrimSpace(item))
			}
			example = "[" + strings.Join(items, ", ") + "]"
		}
		if f.typ.Elem().Kind() == reflect.Struct {
			example = "a list whose items start with -"
		}
		d.fault(n, "expected a list, but found %s: use %s", describe(n), example)
		return
	}
	if limit := maxItems(f.key, v.Type().Elem()); len(n.Content) > limit {
		d.fault(n, "the list has %d items, but the limit is %d", len(n.Content), limit)
		return
	}
	items := reflect.MakeSlice(v.Type(), 0, min(len(n.Content), 64)) // grown as items turn out to be good
	for i, item := range n.Content {
		if d.faults.full() {
			break
		}
		items = reflect.Append(items, reflect.Zero(v.Type().Elem()))
		d.path = append(d.path, "["+strconv.Itoa(i)+"]")
		at := items.Index(i)
		if at.Kind() == reflect.Struct {
			at.Set(layoutOf(at.Type()).defaults)
		}
		if target := yamltree.Follow(item); target != nil && yamltree.IsNull(target) {
			d.fault(item, "the item is empty: add a value after the -, or remove it")
		} else {
			element := *f
			element.typ, element.enum, element.min, element.max = at.Type(), nil, "", ""
			d.value(item, at, &element)
		}
		d.path = d.path[:len(d.path)-1]
	}
	v.Set(items)
}

// scalar decodes a single value, expanding variables and reading secrets from files.
func (d *decoder) scalar(n *yaml.Node, v reflect.Value, f *field) {
	if n.Kind != yaml.ScalarNode {
		d.notSingle(n, f)
		return
	}
	text, problem := n.Value, ""
	if d.faults.review != nil {
		text, problem = d.faults.review.resolve(d, n.Value, v.Type(), f)
	} else if !d.verbatim {
		text, problem = d.resolve(n.Value, v.Type() == secretType, f)
	}
	if problem != "" {
		d.fault(n, "%s", problem)
		return
	}
	if text != n.Value {
		d.expanded[text] = n.Value
		d.noteVariables(v.Type(), n.Value, text)
	}
	if d.yaml11 && v.Kind() == reflect.Bool {
		text = yaml11Bool(text)
	}
	fresh := reflect.New(v.Type()).Elem()
	if problem = f.set(fresh, text); problem != "" {
		if text != n.Value {
			problem += " (it comes from " + n.Value + ")"
		}
		d.fault(n, "%s", problem)
		return
	}
	v.Set(fresh)
}

// resolve returns text with its variables expanded, or what is in the file that a secret names.
func (d *decoder) resolve(text string, secret bool, f *field) (string, string) {
	switch {
	case secret:
		return d.secret(text, f)
	case f.template == "text":
		return expand(text, d.env, f.template)
	}
	return expand(text, func(name string) (string, bool) {
		value, set := d.env(name)
		return strings.TrimSuffix(strings.TrimPrefix(value, "\ufeff"), "\r"), set // left by files saved on Windows
	}, f.template)
}

// describe says what a node is, in words.
func describe(n *yaml.Node) string {
	switch n.Kind {
	case yaml.SequenceNode:
		return "a list"
	case yaml.MappingNode:
		return "keys"
	}
	return "the value " + quote(n.Value)
}

// maxSecret bounds a secret's file.
const maxSecret = 64 << 10

// secret returns the value of a secret, or what is wrong. What comes from a variable or a file is decoded and trimmed; what
// the configuration itself spells out is taken literally.
func (d *decoder) secret(text string, f *field) (value, problem string) {
	saved, problem := expand(text, d.env, "")
	if problem != "" {
		problem, _, _ = strings.Cut(problem, ", or use ${") // a default is no advice for a secret
		return "", problem
	}
	value, _ = expand(text, func(name string) (string, bool) {
		raw, set := d.env(name)
		clean, err := textfile.Secret(raw)
		if err != nil {
			problem = fmt.Sprintf("the environment variable %s: %v", name, err)
		}
		return clean, set
	}, "")
	if path, isFile := strings.CutPrefix(value, "file:"); isFile {
		var file SecretFile
		if file, problem = d.source.secretFile(d.where(), path, f.unwatched); problem != "" {
			return "", problem
		}
		saved = strings.TrimRight(*file.content, "\r\n")
		var err error
		if value, err = textfile.Secret(*file.content); err != nil {
			problem = fmt.Sprintf("the file %s: %v", file.Path, err)
		} else if value == "" {
			return "", fmt.Sprintf("the file %s is empty", file.Path)
		}
	}
	if f.untrimmed {
		return saved, "" // random bytes may look like damaged text
	}
	if value != saved {
		d.source.untrimmed[d.where()] = Secret(saved)
	}
	return value, problem
}

// expand replaces ${NAME} and ${NAME:-default} by what env says. $${ becomes ${, but stays in a
// template of dimensions. In any template ${names} that cannot be environment variables stay as they are; elsewhere they are a
// fault. It returns what is wrong, or "".
func expand(text string, env func(string) (string, bool), template string) (string, string) {
	if !strings.Contains(text, "${") {
		return text, ""
	}
	var out strings.Builder
	for {
		i := strings.Index(text, "${")
		if i < 0 {
			out.WriteString(text)
			return out.String(), ""
		}
		if i > 0 && text[i-1] == '$' {
			if template != "dimensions" {
				text, i = text[:i-1]+text[i:], i-1
			}
			out.WriteString(text[:i+2])
			text = text[i+2:]
			continue
		}
		out.WriteString(text[:i])
		body, rest, closed := strings.Cut(text[i+2:], "}")
		name, def, hasDefault := strings.Cut(body, ":-")
		switch {
		case closed && isEnvName(name):
			value, set := env(name)
			if hasDefault && value == "" {
				value, set = def, true
			}
			if !set {
				return "", fmt.Sprintf("the environment variable %s is not set: set it, or use ${%s:-default}", name, name)
			}
			out.WriteString(value)
			text = rest
		case template != "":
			out.WriteString("${")
			text = text[i+2:]
		case !closed:
			return "", fmt.Sprintf("%s has no closing }: use ${NAME}, or $${ to escape it", quote(text[i:]))
		default:
			return "", badEnvName(body, name)
		}
	}
}

func badEnvName(body, name string) string {
	if up := strings.ToUpper(name); isEnvName(up) {
		return fmt.Sprintf("${%s} is not a valid environment variable (names use uppercase letters, digits and _): use ${%s}, or $${%s} to escape it",
			body, strings.Replace(body, name, up, 1), body)
	}
	return fmt.Sprintf("${%s} is not a valid environment variable: use ${NAME} or ${NAME:-default}, or $${%s} to escape it", body, body)
}

var isEnvName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*$`).MatchString

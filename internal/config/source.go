package config

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// Source is where settings come from. In order of precedence: flags, WEIR_ variables, the file, the defaults.
type Source struct {
	Name  string         // the file's path, or what messages call Text
	Text  []byte         // replaces the file if it is not nil
	Flags *pflag.FlagSet // prepared by AddFlags; may be nil

	// GeneratedRoutes says that a program has written the routes, for teams that don't trust each other. Such routes overlap on
	// purpose, so they get no warnings, and may skip each other's guards.
	// Their conditions read the first value of a field, and reject no request that repeats it.
	// A path with %2F must pass the guards of both its readings.
	GeneratedRoutes bool

	// HasRun says that the configuration is an earlier one, which is loaded only to be compared. It may have holes that a
	// gateway refuses, so that the edit which closes them can be reviewed.
	HasRun bool

	// IsTemporary says that the file is a copy in a temporary folder, so a relative node.data_dir must not lie next to it.
	IsTemporary bool
}

// overridable holds the keys that have a single value and are not inside a list.
var overridable = singleValues(reflect.TypeFor[Config](), "")

func singleValues(t reflect.Type, path string) map[string]*field {
	all := map[string]*field{}
	for key, f := range layoutOf(t).byKey {
		inner := f.typ
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		if isKeys(inner) {
			maps.Copy(all, singleValues(inner, under(path, key)))
		} else if inner.Kind() != reflect.Slice {
			all[under(path, key)] = f
		}
	}
	return all
}

// givenKeys returns those of overridable that a tree sets, and PriorityLevelsKey if it does.
func givenKeys(root *yaml.Node, auto map[string]bool) map[string]bool {
	keys := map[string]bool{}
	for key := range overridable {
		if _, given := yamltree.Locate(root, key); given && !auto[key] {
			keys[key] = true
		}
	}
	if _, given := yamltree.Locate(root, PriorityLevelsKey+"[0]"); given {
		keys[PriorityLevelsKey] = true
	}
	return keys
}

func variableFor(key string) string {
	return "WEIR_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// AddFlags defines a flag such as --node.name for every key that can be overridden. Help lists only those in shown.
func AddFlags(flags *pflag.FlagSet, shown ...string) {
	for key, f := range overridable {
		flags.String(key, "", "overrides "+variableFor(key)+" and the configuration file")
		flag := flags.Lookup(key)
		flag.Hidden = !slices.Contains(shown, key)
		if f.typ.Kind() == reflect.Bool {
			flag.NoOptDefVal = "true"
		}
	}
}

// ChangedFlag returns one of the flags of [AddFlags] that was given, or "".
func ChangedFlag(flags *pflag.FlagSet) (name string) {
	flags.Visit(func(f *pflag.Flag) {
		if overridable[f.Name] != nil {
			name = "--" + f.Name
		}
	})
	return name
}

// Load reads the configuration, and the secrets and files that it names. The error is [Faults].
func (s Source) Load() (*Config, error) {
	c, _, err := s.LoadWithInputs()
	return c, err
}

// maxReads bounds how often a load starts again because files changed while it read them.
const maxReads = 5

// LoadWithInputs is Load for a caller that watches the files. It returns the Inputs even with an error.
func (s Source) LoadWithInputs() (*Config, *Inputs, error) { return s.loadConsistently(s.loadOnce) }

// loaded is the result of one load. inputs is set even if err is.
type loaded struct {
	conf   *Config
	inputs *Inputs
	err    error
}

// loadConsistently repeats a load until no file has changed during it.
func (s Source) loadConsistently(load func() loaded) (*Config, *Inputs, error) {
	var l loaded
	for range maxReads {
		l = load()
		if !l.inputs.Changed() { // otherwise the result may mix two versions of a directory
			return l.conf, l.inputs, l.err
		}
	}
	return nil, l.inputs, Faults{{File: s.Name, Message: "the included files, address lists or response files keep changing while they are read: try again"}}
}

func (s Source) loadOnce() loaded {
	inputs := newInputs(s.Name)
	conf, err := s.load(inputs)
	return loaded{conf: conf, inputs: inputs, err: err}
}

func (s Source) load(inputs *Inputs) (*Config, error) {
	if s.Text != nil {
		return s.parse(s.Name, s.Text, inputs)
	}
	data, problem := readBounded(s.Name, maxFile)
	if problem != "" {
		return nil, Faults{{File: s.Name, Line: 1, Col: 1, Message: problem}}
	}
	return s.parse(s.Name, data, inputs)
}

// Parse returns what Load would if the file held data. Messages call the file name.
func (s Source) Parse(name string, data []byte) (*Config, error) {
	return s.parse(name, data, newInputs(s.Name))
}

func (s Source) parse(name string, data []byte, inputs *Inputs) (*Config, error) {
	p := &parser{path: s.Name, name: name, env: os.LookupEnv, hasGeneratedRoutes: s.GeneratedRoutes, hasRun: s.HasRun}
	p.dataHome = s.dataHome()
	p.inputs = inputs
	inputs.mainText = data
	v := viper.NewWithOptions(viper.WithDecoderRegistry(codec{p}))
	v.SetConfigType("yaml")
	if err := v.ReadConfig(bytes.NewReader(data)); err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err)
	}

	// viper picks each key's source. The type of the value shows which: a string from a flag or variable, a node from the
	// file, or the field itself for its default. The decoder finds the last two in the tree and the tags.
	flags := cmp.Or(s.Flags, new(pflag.FlagSet))
	overrides := map[string]override{}
	var ignored []string
	for key, f := range overridable {
		variable := variableFor(key)
		v.SetDefault(key, f)
		_ = v.BindEnv(key, variable)            // fails only without a key
		_ = v.BindPFlag(key, flags.Lookup(key)) // fails only without a flag
		text, overridden := v.Get(key).(string)
		switch {
		case !overridden:
		case flags.Changed(key):
			overrides[key] = override{"--" + key, strings.ReplaceAll(text, "${", "$${")}
		case mentions(p.root, variable):
			ignored = append(ignored, variable+" is not applied as an override: the configuration file references it as ${"+variable+"}")
		case f.rival != "" && hasItems(p.root, f.rival):
			ignored = append(ignored, variable+" is not applied as an override: the configuration file sets "+f.rival)
		default:
			overrides[key] = override{variable, "${" + variable + "}"} // so it is trimmed like any other variable
		}
	}
	c, faults := p.build(overrides)
	if c == nil {
		return nil, p.attribute(faults.list, overrides)
	}
	slices.Sort(ignored)
	c.source.ignored = ignored
	return c, nil
}

// Overrides returns the sorted names of the flags and variables that set a value of c.
func (c *Config) Overrides() (names []string) {
	for _, o := range c.source.overrides {
		names = append(names, o.from)
	}
	slices.Sort(names)
	return names
}

// codec is viper's decoder registry and its only decoder. It passes the text to our parser, which keeps the positions.
type codec struct{ p *parser }

func (c codec) Decoder(string) (viper.Decoder, error) { return c, nil }

func (c codec) Decode(data []byte, values map[string]any) error {
	if err := c.p.read(data); err != nil {
		return err
	}
	for key := range overridable {
		if n, given := yamltree.Locate(c.p.root, key); given {
			values[key] = n
		}
	}
	return nil
}

// mentions reports whether a value at or below n refers to the variable.
func mentions(n *yaml.Node, variable string) bool {
	text := strings.ReplaceAll(n.Value, "$${", "")
	return strings.Contains(text, "${"+variable+"}") || strings.Contains(text, "${"+variable+":-") ||
		slices.ContainsFunc(n.Content, func(child *yaml.Node) bool { return mentions(child, variable) })
}

func hasItems(root *yaml.Node, path string) bool {
	n, given := yamltree.Locate(root, path)
	return given && len(n.Content) > 0
}

// attribute names the overrides behind faults. An override is behind another key's fault if the fault disappears without it.
func (p *parser) attribute(faults Faults, overrides map[string]override) Faults {
	named := slices.Clone(faults)
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		o, others := overrides[key], maps.Clone(overrides)
		delete(others, key)
		_, without := p.build(others)
		for i, f := range faults {
			if f.Path == key {
				named[i] = Fault{File: o.from, Path: key, Message: strings.Replace(named[i].Message, " (it comes from "+o.text+")", "", 1)}
			} else if !slices.ContainsFunc(without.list, func(w Fault) bool { return w.Message == f.Message }) {
				named[i].Message += " (" + key + " is set by " + o.from + ")"
			}
		}
	}
	return named
}

// LoadForReview reads the configuration, its included files, address lists and response bodies. It ignores the environment and
// s.Flags, and takes variables only from vars. Relative paths start at the file's directory, and the Config keeps them
// relative, so that two checkouts are equal. After an error, which is [Faults], only the result's Unknown is valid.
func (s Source) LoadForReview(vars map[string]string) (*Review, error) {
	return s.loadForReview(vars, newInputs(s.Name))
}

// CheckText returns the validation errors of a generated configuration for another machine. It reads no file and no variable,
// so the text may come from someone who must not see this machine's. The text can't use include or relative address lists.
func CheckText(text []byte, vars map[string]string) Faults {
	const name = "config.yaml"
	inputs := newInputs(name)
	inputs.withoutDisk = true
	review, err := Source{Name: name, Text: text, GeneratedRoutes: true}.loadForReview(vars, inputs)
	faults, _ := errors.AsType[Faults](err)
	for _, unknown := range review.Unknown {
		if strings.HasPrefix(unknown, "${") {
			faults = append(faults, Fault{File: name, Message: "the variable " + unknown + " is not set: write the value, or use $${ to escape it"})
		}
	}
	return faults
}

func (s Source) loadForReview(vars map[string]string, inputs *Inputs) (*Review, error) {
	r := &Review{References: map[string]Reference{}, placeholders: map[string]string{}, excused: map[string]bool{}}
	text, problem := s.Text, ""
	if text == nil {
		text, problem = readBounded(s.Name, maxFile)
	}
	if problem != "" {
		return r, Faults{{File: s.Name, Line: 1, Col: 1, Message: problem}}
	}
	p := &parser{name: filepath.Base(s.Name), review: r, explains: inputs.withoutDisk}
	p.hasGeneratedRoutes = s.GeneratedRoutes
	p.hasRun = s.HasRun
	var missing []string
	p.env = func(name string) (string, bool) {
		value, isSet := vars[name]
		if !isSet {
			missing = append(missing, "${"+name+"}")
		}
		return value, isSet
	}
	p.inputs = inputs
	p.inputs.forReview = true
	err := p.read(text)
	if err == nil {
		var faults *faultList
		r.Config, faults = p.build(nil)
		err = faults.err()
	} else {
		r.Unknown = missing // An include pattern or a name of shared settings needs its real value.
	}
	faults, _ := errors.AsType[Faults](err)
	for i := range faults {
		faults[i].File = p.inputs.onDisk(faults[i].File)
	}
	return r, err
}

package config

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// isKeys says whether a value of type t is keys in the file. Some structs are a single value there.
func isKeys(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t != amountType && t != windowType
}

// sortedKeys returns the keys of a map by name.
func sortedKeys(m reflect.Value) []reflect.Value {
	return slices.SortedFunc(slices.Values(m.MapKeys()), func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
}

// field is what the tags of a struct's field say.
type field struct {
	index     int
	typ       reflect.Type
	key       string   // yaml: the key in the file
	doc       string   // doc: one line for people
	def       string   // default: as it would be written in the file; a list is written a,b
	enum      []string // enum: the only values
	later     string   // later: why any value but the default is refused
	min, max  string   // min, max: as they would be written in the file
	required  bool     // required: must be given, and not empty; required: unless KEY: if that key is empty
	unless    string   // required: unless KEY
	rival     string   // rival: a list that says the same in another way; if the file has it, this key's variable is ignored
	words     []word   // words: named values such as off=0, exempt from min and max
	auto      string   // auto: listed or plain; the word auto equals omitting the key; see auto.go
	write     string   // write: what a value that cannot be read should be
	sized     bool     // sized: a number of units that may also be written as a size
	list      bool     // list: a string that the file may also give as a list; see joinList
	untrimmed bool     // untrimmed: a secret that is passed on as it was saved, because its user tries both forms
	template  string   // template: text or dimensions; ${names} that are no environment variables are left as they are
	unwatched bool     // unwatched: a secret that does not follow its file
	restart   bool     // restart: a reload that changes it is refused
	sparse    string   // sparse: for keys that older releases lack. hash: the default isn't hashed; view: nor is it written out
	opens     string   // opens: what an empty value lets in. It makes the key a guard, whose empty value is refused; see guards.go
	empty     string   // empty: warn, or warn if written: an empty guard loads with a warning, always or if it is spelled out
}

// word is a name of a value: off.
type word struct {
	text  string
	value int64
}

// wordValue returns a word as JSON has it. One that YAML reads as a number is a number.
func wordValue(text string) any {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	return text
}

// layout is the fields of one struct in file order, and its value with every default filled in.
type layout struct {
	fields   []field
	keys     []string
	byKey    map[string]*field
	alone    *field // alone: the key that a single value in place of the mapping sets; or nil
	defaults reflect.Value
}

var layouts sync.Map // reflect.Type → *layout

// layoutOf reads the tags of struct type t, once per type.
func layoutOf(t reflect.Type) *layout {
	if l, ok := layouts.Load(t); ok {
		return l.(*layout)
	}
	l := &layout{byKey: map[string]*field{}, defaults: reflect.New(t).Elem()}
	for i := range t.NumField() {
		sf := t.Field(i)
		key := sf.Tag.Get("yaml")
		if !sf.IsExported() || key == "" || key == "-" {
			continue
		}
		f := field{
			index: i, typ: sf.Type, key: key, doc: sf.Tag.Get("doc"), def: sf.Tag.Get("default"), later: sf.Tag.Get("later"),
			min: sf.Tag.Get("min"), max: sf.Tag.Get("max"), rival: sf.Tag.Get("rival"), untrimmed: sf.Tag.Get("untrimmed") == "true",
			required: sf.Tag.Get("required") == "true", write: sf.Tag.Get("write"), template: sf.Tag.Get("template"),
			sparse: sf.Tag.Get("sparse"), restart: sf.Tag.Get("restart") == "true", unwatched: sf.Tag.Get("unwatched") == "true",
			opens: sf.Tag.Get("opens"), empty: sf.Tag.Get("empty"), list: sf.Tag.Get("list") == "true",
		}
		if other, ok := strings.CutPrefix(sf.Tag.Get("required"), "unless "); ok {
			f.required, f.unless = true, other
		}
		f.sized = sf.Tag.Get("sized") == "true"
		f.auto = sf.Tag.Get("auto")
		f.words = parseWords(sf.Tag.Get("words"))
		if e := sf.Tag.Get("enum"); e != "" {
			f.enum = strings.Split(e, ",")
		}
		l.fields = append(l.fields, f)
	}
	for i := range l.fields {
		f := &l.fields[i]
		l.keys = append(l.keys, f.key)
		l.byKey[f.key] = f
		if t.Field(f.index).Tag.Get("alone") == "true" {
			l.alone = f
		}
		setDefault(l.defaults.Field(f.index), f)
	}
	got, _ := layouts.LoadOrStore(t, l)
	return got.(*layout)
}

// isDefault reports whether the field f of struct v has its default. It is comparable, or a list without a default.
func (l *layout) isDefault(v reflect.Value, f *field) bool {
	if f.typ.Kind() == reflect.Slice || f.typ.Kind() == reflect.Map {
		return v.Field(f.index).Len() == 0
	}
	return v.Field(f.index).Equal(l.defaults.Field(f.index))
}

// setDefault stores into v what a field holds that the file does not give.
func setDefault(v reflect.Value, f *field) {
	switch {
	case isKeys(f.typ):
		v.Set(layoutOf(f.typ).defaults)
	case f.def == "":
	case f.typ.Kind() == reflect.Slice:
		v.Set(reflect.ValueOf(strings.Split(f.def, ",")))
	default:
		if problem := f.set(v, f.def); problem != "" {
			panic("BUG: default of " + f.key + ": " + problem)
		}
	}
}

// parseWords reads auto=0,off=-1.
func parseWords(tag string) (words []word) {
	for part := range strings.SplitSeq(tag, ",") {
		if text, value, ok := strings.Cut(part, "="); ok {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				panic("BUG: words " + tag)
			}
			words = append(words, word{text, n})
		}
	}
	return words
}

// set stores text into v, a word or what setScalar takes. It returns what is wrong and what to write, or "".
func (f *field) set(v reflect.Value, text string) string {
	if f.key == "when" || slices.Contains(f.enum, "true") { // in any other string, True is just text
		text = lowerBool(text)
	}
	for _, w := range f.words {
		if w.text != text {
			continue
		}
		if v.Type() == amountType {
			v.Set(reflect.ValueOf(Amount{Units: w.value}))
		} else if v.CanFloat() {
			v.SetFloat(float64(w.value))
		} else {
			v.SetInt(w.value)
		}
		return ""
	}
	var problem string
	if f.sized && hasSizeUnit(text) {
		var size Size
		size, problem = parseSize(text)
		v.SetInt(int64(size))
	} else {
		problem = setScalar(v, text)
	}
	if i := strings.LastIndex(problem, ": use "); i >= 0 {
		problem = problem[:i] + ": use " + f.fitAdvice(v.Type(), problem[i+len(": use "):])
	}
	if problem == "" {
		problem = f.check(v, text)
	}
	if problem != "" && f.words != nil {
		problem += ", or " + f.wordList(" or ")
	}
	return problem
}

// wordFor returns the word that v is written as, or "".
func (f *field) wordFor(v reflect.Value) string {
	if v.Type() == amountType {
		v = v.Field(0)
	}
	for _, w := range f.words {
		if (v.CanFloat() && v.Float() == float64(w.value)) || (v.CanInt() && v.Int() == w.value) {
			return w.text
		}
	}
	return ""
}

func (f *field) wordList(between string) string {
	texts := make([]string, len(f.words))
	for i, w := range f.words {
		texts[i] = w.text
	}
	return strings.Join(texts, between)
}

// synonyms maps other gateways' words to ours. By spelling alone, "global" is nearest to its opposite.
var synonyms = map[string]string{
	"scope: global":      "cluster",
	"scope: shared":      "cluster",
	"scope: fleet":       "cluster",
	"scope: distributed": "cluster",
	"scope: redis":       "strict",
}

// check returns what is wrong with a value of the right type by the field's enum and range, or "".
func (f *field) check(v reflect.Value, text string) string {
	if f.enum != nil && !slices.Contains(f.enum, text) && (text != "" || f.def != "" || f.required) {
		problem := quote(text) + " is not one of " + strings.Join(f.enum, ", ")
		if meant := nearest(cmp.Or(synonyms[f.key+": "+strings.ToLower(text)], text), f.enum); meant != "" {
			problem += ": did you mean " + meant + "?"
		}
		return problem
	}
	if v.Kind() == reflect.Struct {
		if !v.Field(1).IsZero() { // a share, or a period of the calendar
			return ""
		}
		v = v.Field(0)
	}
	if (f.min != "" && less(v, f.limit(f.min))) || (f.max != "" && less(f.limit(f.max), v)) {
		return quote(text) + " is out of range: use " + f.bounds()
	}
	return ""
}

// limit reads a bound as a value of the field's type.
func (f *field) limit(text string) reflect.Value {
	t := f.typ
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	v := reflect.New(t).Elem()
	if problem := setScalar(v, text); problem != "" {
		panic("BUG: bound of " + f.key + ": " + problem)
	}
	if v.Kind() == reflect.Struct {
		v = v.Field(0)
	}
	return v
}

func less(a, b reflect.Value) bool {
	if a.CanFloat() {
		return a.Float() < b.Float()
	}
	return a.Int() < b.Int()
}

// fitAdvice removes from a parser's advice the values that the field would refuse; parsers know the type t but not the range.
// If no value is left, it names the range.
func (f *field) fitAdvice(t reflect.Type, advice string) string {
	if f.write != "" {
		return f.write
	}
	if (f.sized || t == amountType) && hasSizeUnit(advice) {
		return advice
	}
	if t == amountType && (strings.HasPrefix(advice, "limit: ") || strings.HasPrefix(advice, "more than ")) {
		return advice // its numbers are not values of this key
	}
	var valid []string
	proposed := proposedValue.FindAllStringSubmatch(advice, -1)
	for _, m := range proposed {
		if v := reflect.New(t).Elem(); setScalar(v, m[1]) == "" && f.check(v, m[1]) == "" {
			valid = append(valid, m[1])
		}
	}
	switch {
	case len(valid) == len(proposed):
		return advice
	case len(valid) > 0 && !strings.Contains(advice, " to "):
		return "a value such as " + strings.Join(valid, " or ")
	case f.enum != nil:
		return "one of " + strings.Join(f.enum, ", ")
	case t == percentType:
		return cmp.Or(f.min, "0%") + " to " + cmp.Or(f.max, "100%")
	}
	return f.bounds()
}

// bounds returns the field's range in words.
func (f *field) bounds() string {
	switch {
	case f.max == "":
		return cmp.Or(f.min, "0") + " or more"
	case f.min == "":
		return f.max + " or less"
	}
	return f.min + " to " + f.max
}

package body

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/internal/match/jsondoc"
)

// MaxDepth limits nesting, both before and after editing.
const MaxDepth = jsondoc.MaxDepth

// MaxOps is how many operations a program may have.
const MaxOps = 64

// Kind is what an operation does.
type Kind uint8

// The kinds; see the package comment.
const (
	Set Kind = iota + 1
	Remove
	Rename
)

func (k Kind) String() string {
	switch k {
	case Set:
		return "set"
	case Remove:
		return "remove"
	case Rename:
		return "rename"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Op is one operation.
type Op struct {
	Kind Kind
	Path string
	JSON string // Set: the value as a JSON text; or
	Text string // Set: a template of a string
	Name string // Rename: the new name, without quotes or escapes
	If   string // a path of names; if given, the operation applies only if that member is neither missing, false nor null
}

// Errors returned by Apply.
var (
	ErrInvalid  = jsondoc.ErrInvalid
	ErrDepth    = jsondoc.ErrDepth
	ErrTooLarge = errors.New("JSON document is too large")
	ErrNoRoom   = errors.New("not enough memory to transform the JSON document")
)

// Program is a compiled list of operations. It is immutable.
type Program struct {
	passes    []*node
	templates []template
	limit     int
	longest   int // of the names in paths and of new ones, in bytes
}

// Compile compiles ops for documents of at most limit bytes, before and after each pass. The error names the first invalid
// operation.
func Compile(ops []Op, limit int) (*Program, error) {
	if limit <= 0 {
		return nil, fmt.Errorf("a limit of %d bytes is too small", limit)
	}
	if len(ops) > MaxOps {
		return nil, fmt.Errorf("%d operations exceed the limit of %d", len(ops), MaxOps)
	}
	p := &Program{limit: limit}
	var pass []operation // those of the last pass
	for i := range ops {
		o, err := p.compile(&ops[i])
		if err != nil {
			return nil, fmt.Errorf("operation %d: %s %s: %w", i+1, ops[i].Kind, ops[i].Path, err)
		}
		if len(pass) == 0 || o.condition != nil || pass[0].condition != nil || slices.ContainsFunc(pass, o.meets) {
			p.passes, pass = append(p.passes, &node{condition: o.condition}), nil
		}
		pass = append(pass, o)
		p.longest = max(p.longest, len(o.edit.name))
		for _, s := range slices.Concat(o.path, o.condition) {
			p.longest = max(p.longest, len(s.Name))
		}
		p.passes[len(p.passes)-1].add(&o)
	}
	return p, nil
}

// operation is a compiled Op.
type operation struct {
	kind      Kind
	path      []jsondoc.Step
	edit      edit
	condition []jsondoc.Step
}

func (p *Program) compile(op *Op) (operation, error) {
	path, err := jsondoc.ParsePath(op.Path)
	if err != nil {
		return operation{}, err
	}
	o := operation{kind: op.Kind, path: path, edit: edit{kind: op.Kind, template: -1}}
	if o.condition, err = parseCondition(op.If); err != nil {
		return o, fmt.Errorf("if: %w", err)
	}
	switch op.Kind {
	case Set:
		err = p.compileValue(op, &o)
	case Remove:
	case Rename:
		err = o.compileName(op.Name)
	default:
		err = errors.New("unknown operation")
	}
	if op.Kind != Set && (op.JSON != "" || op.Text != "") {
		err = errors.New("only the `set` operation accepts a value")
	}
	if op.Kind != Rename && op.Name != "" {
		err = errors.New("only the `rename` operation accepts a new name")
	}
	return o, err
}

func (p *Program) compileValue(op *Op, o *operation) error {
	if (op.JSON == "") == (op.Text == "") {
		return errors.New("a value is required: either JSON or text")
	}
	if op.Text != "" {
		t, err := parseTemplate(op.Text)
		if err != nil {
			return err
		}
		o.edit.template = len(p.templates)
		p.templates = append(p.templates, t)
		return nil
	}
	o.edit.value = []byte(strings.TrimSpace(op.JSON))
	switch end, err := jsondoc.SkipValue(o.edit.value, 0, len(o.path)); {
	case err == ErrDepth:
		return fmt.Errorf("the path and value are nested more than %d levels deep", MaxDepth)
	case err != nil || end < len(o.edit.value):
		return fmt.Errorf("the value %s is not valid JSON; strings must be quoted", op.JSON)
	}
	return nil
}

func (o *operation) compileName(name string) error {
	last := o.path[len(o.path)-1]
	switch {
	case last.Element:
		return errors.New("an array element cannot be renamed")
	case name == "":
		return errors.New("a new name is required")
	case name == last.Name:
		return errors.New("the new name is the same as the old name")
	}
	if err := jsondoc.CheckName(name); err != nil {
		return err
	}
	o.edit.name, o.edit.value = name, quote(name)
	return nil
}

// quote returns a name as a JSON string.
func quote(name string) []byte {
	return append(appendEscaped([]byte{'"'}, name), '"')
}

// meets reports whether o and an operation of its pass could see each other's work.
func (o *operation) meets(b operation) bool {
	for _, p := range o.touched() {
		for _, q := range b.touched() {
			if meet(p, q) {
				return true
			}
		}
	}
	return false
}

// touched returns the paths whose values are others after o than before.
func (o *operation) touched() [][]jsondoc.Step {
	last := len(o.path) - 1
	switch {
	case o.kind == Remove && o.path[last].Element: // those behind move up
		return [][]jsondoc.Step{append(slices.Clone(o.path[:last]), jsondoc.Step{Element: true, Index: jsondoc.All})}
	case o.kind == Rename:
		return [][]jsondoc.Step{o.path, append(slices.Clone(o.path[:last]), jsondoc.Step{Name: o.edit.name})}
	}
	return [][]jsondoc.Step{o.path}
}

// meet reports whether one path leads to or through what the other one finds, or both ask an array for elements in
// different manners, which one node of the tree cannot answer.
func meet(p, q []jsondoc.Step) bool {
	for i := range min(len(p), len(q)) {
		a, b := p[i], q[i]
		if a == b {
			continue
		}
		return a.Element && b.Element && (a.Index == jsondoc.All || b.Index == jsondoc.All)
	}
	return true
}

// Apply appends the edited src to dst, which must not overlap it. fill resolves template names and may be nil.
//
// Every buffer is reserved in mem before it is allocated; nil is unlimited. On success only dst's growth stays reserved, for the
// caller to release. On ErrInvalid, ErrDepth, ErrTooLarge or ErrNoRoom, dst is unchanged and nothing stays reserved. If dst has
// room, documents up to about 64 KiB need no allocation in steady state.
func (p *Program) Apply(dst, src []byte, fill func(name string) (string, bool), mem Memory) ([]byte, error) {
	return p.ApplyParsed(dst, src, nil, fill, mem)
}

// ApplyParsed is Apply that doesn't scan again what parsed has checked of src. parsed may be nil, or another document.
func (p *Program) ApplyParsed(dst, src []byte, parsed *jsondoc.Document, fill func(string) (string, bool), mem Memory) ([]byte, error) {
	if len(src) > p.limit {
		return dst, ErrTooLarge
	}
	if mem == nil {
		mem = unbounded{}
	}
	s := scratches.Get().(*scratch)
	defer s.release()
	s.parsed = parsed
	if !s.begin(mem, p.longest) || !s.render(p.templates, fill) {
		return dst, ErrNoRoom
	}
	if len(p.passes) == 0 {
		if err := check(src); err != nil {
			return dst, err
		}
		out, _, ok := grown(mem, dst, len(src), len(dst)+len(src))
		if !ok {
			return dst, ErrNoRoom
		}
		return append(out, src...), nil
	}
	last := len(p.passes) - 1
	for i, top := range p.passes[:last] {
		r := rewriter{src: src, dst: s.between[i&1][:0], most: p.limit, scratch: s}
		err := r.document(top)
		s.between[i&1] = r.dst
		s.held += r.held
		if err != nil {
			return dst, err
		}
		src = r.dst
	}
	r := rewriter{src: src, dst: dst, most: len(dst) + p.limit, scratch: s}
	if err := r.document(p.passes[last]); err != nil {
		mem.Hold(-r.held)
		return dst, err
	}
	return r.dst, nil
}

// check returns an error if src is not a JSON document.
func check(src []byte) error {
	end, err := jsondoc.SkipValue(src, jsondoc.SkipSpace(src, 0), 0)
	if err == nil && jsondoc.SkipSpace(src, end) < len(src) {
		err = ErrInvalid
	}
	return err
}

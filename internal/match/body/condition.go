package body

import (
	"bytes"
	"errors"
	"slices"

	"weir/internal/match/jsondoc"
)

// parseCondition returns the steps of Op.If; nil if it is empty.
func parseCondition(path string) ([]jsondoc.Step, error) {
	if path == "" {
		return nil, nil
	}
	steps, err := jsondoc.ParsePath(path)
	if slices.ContainsFunc(steps, func(s jsondoc.Step) bool { return s.Element }) {
		return nil, errors.New("use a path with only field names, without [] or an index")
	}
	return steps, err
}

// Skips reports whether Apply would return src as it is, because the condition of each operation fails. It reports false unless
// parsed is the document in src.
func (p *Program) Skips(src []byte, parsed *jsondoc.Document) bool {
	if len(src) > p.limit || !parsed.IsIn(src) {
		return false
	}
	r := rewriter{src: parsed.Root(), scratch: &scratch{parsed: parsed, longest: p.longest}}
	for _, top := range p.passes {
		if top.condition == nil || r.holds(0, top.condition, 0) {
			return false
		}
	}
	return true
}

// holds reports whether the path leads from the value at i to one that is neither false nor null. Some servers take 1 for true,
// ignore the case of names, or read another duplicate, so any such member counts. The pass itself reports invalid JSON.
func (r *rewriter) holds(i int, path []jsondoc.Step, depth int) bool {
	switch {
	case i >= len(r.src):
		return false
	case len(path) == 0:
		return r.src[i] != 'f' && r.src[i] != 'n'
	case r.src[i] != '{':
		return false
	}
	var l items
	for i, more := r.enter(i, '}'); more; {
		raw, value, err := r.name(i)
		if err != nil {
			return false
		}
		if bytes.EqualFold(r.meant(raw), []byte(path[0].Name)) && r.holds(value, path[1:], depth+1) {
			return true
		}
		end, err := r.parsed.SkipValue(r.src, value, depth+1)
		if err != nil {
			return false
		}
		i, more, _ = r.next(&l, end, '}')
	}
	return false
}

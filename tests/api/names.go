package main

import (
	"errors"
	"fmt"
	"go/types"
	"io"
	"maps"
	"slices"
	"strings"
)

var errUnlisted = errors.New("the new public names differ from tests/api/next.txt: unexport each name, or list it there")

// checkNewNames writes the differences between the names that are new since a release, and those in the file list.
func checkNewNames(out io.Writer, released, current *module, list string) error {
	listed, err := readList(list)
	if err != nil {
		return err
	}
	var result error
	added := newNames(released, current)
	for _, name := range added {
		if !slices.Contains(listed, name) {
			fmt.Fprintf(out, "new public name: %s\n", name)
			result = errUnlisted
		}
	}
	for _, name := range listed {
		if !slices.Contains(added, name) {
			fmt.Fprintf(out, "%s is not a new public name: delete it from %s\n", name, list)
			result = errUnlisted
		}
	}
	return result
}

// newNames returns the names that another module can reach in after but not in before, sorted.
func newNames(before, after *module) []string {
	old := before.reachable().names
	all := slices.Sorted(maps.Keys(after.reachable().names))
	return slices.DeleteFunc(all, func(name string) bool { return old[name] })
}

// reachable walks the public declarations, and the exported fields and methods of every type that they lead to.
func (m *module) reachable() *walker {
	w := &walker{module: m.merged, names: map[string]bool{}, seen: map[types.Type]bool{}}
	var public []types.Object
	for _, name := range m.merged.Scope().Names() {
		obj := m.merged.Scope().Lookup(name)
		if !obj.Exported() {
			continue
		}
		public = append(public, obj)
		// A type is listed under its public names only, so it can move under internal/ and leave an alias.
		if _, isType := obj.(*types.TypeName); isType {
			w.seen[types.Unalias(obj.Type())] = true
		}
	}
	for _, obj := range public {
		name := readable(obj.Name())
		w.names[name] = true
		if _, isType := obj.(*types.TypeName); isType {
			w.addMembers(name, obj.Type())
		}
		w.follow(name, obj.Type())
	}
	return w
}

// walker collects the names that types expose.
type walker struct {
	module *types.Package
	names  map[string]bool
	seen   map[types.Type]bool // named types that need no further visit
}

// follow adds the names that a value of type t exposes. The members of an unnamed type are listed under owner.
func (w *walker) follow(owner string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			w.follow(owner, argument)
		}
		if t.Obj().Pkg() == w.module && !w.seen[t.Origin()] {
			w.seen[t.Origin()] = true
			name := readable(t.Obj().Name())
			if isInternal(name[:strings.LastIndex(name, ".")]) {
				w.names[name] = true
			}
			w.addMembers(name, t.Origin())
		}
	case *types.Struct, *types.Interface:
		w.addMembers(owner, t)
	case *types.Signature:
		w.follow(owner, t.Params())
		w.follow(owner, t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			w.follow(owner, v.Type())
		}
	case *types.Map:
		w.follow(owner, t.Key())
		w.follow(owner, t.Elem())
	case interface{ Elem() types.Type }: // pointer, slice, array or channel
		w.follow(owner, t.Elem())
	}
}

// addMembers adds the exported fields and methods of t, including promoted ones.
func (w *walker) addMembers(owner string, t types.Type) {
	var receiver types.Type = types.NewPointer(t)
	switch underlying := t.Underlying().(type) {
	case *types.Interface:
		receiver = t
	case *types.Struct:
		w.addFields(owner, underlying, nil)
	default:
		w.follow(owner, underlying)
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		w.addMember(owner, method.Obj())
	}
}

// addFields adds the fields of s and of the structs that it embeds. outer has the structs that embed s.
func (w *walker) addFields(owner string, s *types.Struct, outer []*types.Struct) {
	for field := range s.Fields() {
		w.addMember(owner, field)
		t := field.Type().Underlying()
		if pointer, ok := t.(*types.Pointer); ok {
			t = pointer.Elem().Underlying()
		}
		if inner, ok := t.(*types.Struct); ok && field.Embedded() && !slices.Contains(outer, inner) {
			w.addFields(owner, inner, append(outer, s))
		}
	}
}

func (w *walker) addMember(owner string, member types.Object) {
	if member.Exported() {
		name := owner + "." + member.Name()
		w.names[name] = true
		w.follow(name, member.Type())
	}
}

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

var errExposed = errors.New("the public API exposes a further internal type: unexport the declaration that leads to it")

// checkNewNames writes the differences between the names that are new since a release, and those in the file list.
// It also writes the internal types that have become reachable, which the list can't allow.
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
	for _, exposure := range newInternalTypes(released, current) {
		fmt.Fprintf(out, "newly reachable internal type: %s\n", exposure)
		result = errExposed
	}
	return result
}

// newInternalTypes describes the internal types that another module can reach in after but not in before, sorted.
func newInternalTypes(before, after *module) (exposures []string) {
	old := before.reachable()
	current := after.reachable()
	for name, owner := range current.internal {
		hasMoved := slices.ContainsFunc(current.aliases[name], func(alias string) bool { return old.names[alias] })
		if old.internal[name] == "" && !hasMoved {
			exposures = append(exposures, name+", through "+owner)
		}
	}
	slices.Sort(exposures)
	return exposures
}

// newNames returns the names that another module can reach in after but not in before, sorted.
func newNames(before, after *module) []string {
	old := before.reachable().names
	all := slices.Sorted(maps.Keys(after.reachable().names))
	return slices.DeleteFunc(all, func(name string) bool { return old[name] })
}

// reachable walks the public declarations, and the exported fields and methods of every type that they lead to.
func (m *module) reachable() *walker {
	w := &walker{
		module:   m.merged,
		names:    map[string]bool{},
		internal: map[string]string{},
		aliases:  map[string][]string{},
		seen:     map[types.Type]bool{},
	}
	var public []types.Object
	for _, name := range m.merged.Scope().Names() {
		obj := m.merged.Scope().Lookup(name)
		if !obj.Exported() {
			continue
		}
		public = append(public, obj)
		// A type is listed under its public names only, so it can move under internal/ and leave an alias.
		if _, isType := obj.(*types.TypeName); isType {
			target := types.Unalias(obj.Type())
			w.seen[target] = true
			if name, ok := w.internalName(target); ok {
				w.aliases[name] = append(w.aliases[name], readable(obj.Name()))
			}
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
	module   *types.Package
	names    map[string]bool
	internal map[string]string   // first name that exposes each internal type
	aliases  map[string][]string // public names of each internal type
	seen     map[types.Type]bool // named types that need no further visit
}

// internalName returns the name of t, if an internal package of the module declares it.
func (w *walker) internalName(t types.Type) (string, bool) {
	named, ok := t.(*types.Named)
	if !ok || named.Obj().Pkg() != w.module {
		return "", false
	}
	name := readable(named.Obj().Name())
	return name, isInternal(name[:strings.LastIndex(name, ".")])
}

// follow adds the names that a value of type t exposes. The members of an unnamed type are listed under owner.
func (w *walker) follow(owner string, t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if name, ok := w.internalName(t); ok && w.internal[name] == "" {
			w.internal[name] = owner
		}
		for argument := range t.TypeArgs().Types() {
			w.follow(owner, argument)
		}
		if t.Obj().Pkg() == w.module && !w.seen[t.Origin()] {
			w.seen[t.Origin()] = true
			w.addMembers(readable(t.Obj().Name()), t.Origin())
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

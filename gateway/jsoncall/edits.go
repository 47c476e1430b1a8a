package jsoncall

import (
	"fmt"
	"slices"

	"weir/internal/match/body"
	"weir/internal/match/jsondoc"
)

// edit is a change that the route makes to each call. Limits may rely on it, as when it asks a stream for its usage.
type edit struct {
	names     []jsondoc.Step // The path within a call, up to its first list.
	condition []jsondoc.Step // It is nil if the edit always applies.
	inBatch   bool           // The path begins with [].
	creates   bool           // The edit sets the last name, so all others must be objects.
}

// compileEdits takes operations that have passed validation.
func compileEdits(ops []body.Op) (edits []edit) {
	for _, op := range ops {
		e := edit{creates: op.Kind == body.Set}
		e.names, _ = jsondoc.ParsePath(op.Path)
		e.condition, _ = jsondoc.ParsePath(op.If)
		if e.names[0].Index == jsondoc.All {
			e.inBatch = true
			e.names = e.names[1:]
		}
		if i := slices.IndexFunc(e.names, func(s jsondoc.Step) bool { return s.Element }); i >= 0 {
			e.names = e.names[:i]
			e.creates = false
		}

		// Where the route has removed or replaced a value, the client's type no longer matters.
		e.creates = e.creates && !slices.ContainsFunc(edits, e.isBelow)
		edits = append(edits, e)
	}
	return edits
}

func (e edit) isBelow(other edit) bool {
	n := len(other.names)
	return 0 < n && n < len(e.names) && slices.Equal(e.names[:n], other.names)
}

// check returns an error if the edit would miss the call, or if a server could read another spelling that undoes it.
func (e edit) check(call *jsondoc.Document) error {
	if len(e.names) == 0 || !e.mayApply(call) {
		return nil
	}
	v, err := call.Member(e.names[0].Name)
	for i := 1; v != nil && i < len(e.names); i++ {
		if e.creates && v.Kind() != jsondoc.Object {
			return fmt.Errorf("the field %q must be an object", e.names[i-1].Name)
		}
		v, err = v.Member(e.names[i].Name)
	}
	return err
}

func (e edit) mayApply(call *jsondoc.Document) bool {
	if e.condition == nil {
		return true
	}
	v, err := call.Find(e.condition)
	return err != nil || v != nil && string(v) != "false"
}

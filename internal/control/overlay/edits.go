package overlay

import (
	"cmp"
	"fmt"

	"weir/internal/config"
)

// TakenError says that a stored item already has a name. It wraps ErrConflict.
type TakenError struct {
	kind Kind
	name string
}

// Message returns the error without its advice for API clients.
func (e *TakenError) Message() string { return "the name " + e.name + " is taken" }

func (e *TakenError) Error() string {
	return fmt.Sprintf("%v: %s: use PUT %s/%s to change the %s", ErrConflict, e.Message(), e.kind.url(), e.name, e.kind)
}

func (e *TakenError) Unwrap() error { return ErrConflict }

// Create adds an item whose text has the given name.
func (d *Draft) Create(kind Kind, name string, text []byte) error {
	if kind.reservedBy(d.l.Base, name) {
		return fmt.Errorf("%w: the name %s is taken by a %s in the configuration file: change it there, or choose another name",
			ErrConflict, name, kind)
	}
	if _, err := d.l.Get(kind, name); err == nil {
		return &TakenError{kind: kind, name: name}
	}
	d.files[label(kind.key(name))] = "body"
	return d.Put(kind, name, text)
}

// Put creates or replaces an item. The text may omit the name.
func (d *Draft) Put(kind Kind, name string, text []byte) error {
	if own := config.ExtraName(text); own != "" && own != name {
		return config.Faults{{File: "body", Line: 1, Col: 1, Path: "name",
			Message: fmt.Sprintf("the name is %q but the path says %q: omit the name, or make them match", own, name)}}
	}
	if kind.reservedBy(d.l.Base, name) {
		return fromFile(kind, name)
	}
	if asWritten := kind.spec().asWritten; asWritten != nil {
		text = asWritten(d.l, name, text)
	}
	key := kind.key(name)
	d.texts[key] = append([]byte{}, text...) // an empty text is a fault, and nil would delete
	if complete := kind.spec().complete; complete != nil {
		if completed := complete(d.l, name, text); completed != nil {
			d.asSent[key] = d.texts[key]
			d.texts[key] = completed
		}
	}
	return nil
}

// Delete removes an item from the store.
func (d *Draft) Delete(kind Kind, name string) error {
	if key := kind.key(name); d.l.stored(key).Value != "" || d.l.misfit(key) != nil {
		d.texts[key] = nil
		return nil
	}
	_, err := d.l.Get(kind, name)
	return cmp.Or(err, fromFile(kind, name))
}

func fromFile(kind Kind, name string) error {
	return fmt.Errorf("%w: the %s %s is defined in the configuration file: change it there", ErrConflict, kind, name)
}

// Prune deletes the stored entries of a kind that the draft does not have.
func (d *Draft) Prune(kind Kind) {
	for _, name := range d.l.Names(kind) {
		if d.texts[kind.key(name)] == nil {
			d.texts[kind.key(name)] = nil
		}
	}
}

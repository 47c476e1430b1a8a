package overlay

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"

	"weir/internal/config"
	"weir/internal/control/seal"
)

// An edit's error wraps one of these, or is [config.Faults].
var (
	ErrNotFound     = errors.New("not found")
	ErrConflict     = errors.New("conflict")
	ErrPrecondition = errors.New("If-Match does not match")
)

// Draft collects the edits of one commit.
type Draft struct {
	l      *Layer
	texts  texts
	asSent texts             // originals of the texts that kindSpec.complete has rewritten
	files  map[string]string // what faults call a text, by its label
	secret map[string]bool   // keys that must be sealed whatever the file says
	posted object            // the body of SetBackpressure, or nil
	faults config.Faults     // of the files that were left out

	undoing     UndoOptions
	customers   map[string]string // stored values of customers and keys, which are no part of the configuration
	blocks      map[string]string // likewise of blocks
	annotations map[string]string // likewise of silences, planned events and marks
	warnings    config.Faults
}

// Plan is a validated commit.
type Plan struct {
	Values map[string]string // for a [control.Edit]; empty if nothing changes
	Next   *Layer            // only for showing and trying the outcome
	Result
}

// Result is the API's answer to a commit of several changes.
type Result struct {
	ID      uint64       `json:"id" doc:"The change's revision. 0 means that nothing was committed."`
	Durable bool         `json:"durable" doc:"Whether stored changes survive a restart."`
	Log     string       `json:"log" doc:"The random ID of the control store's log. It changes whenever the 'epoch' field increases."`
	Store   string       `json:"store" doc:"The control store's backend: file, raft, etcd or postgres."`
	Items   []Item       `json:"items" doc:"The result for each affected entry."`
	Diff    []Difference `json:"diff" doc:"The values that changed, with secrets redacted."`

	Warnings config.Faults `json:"warnings,omitempty" doc:"Validation warnings for the affected entries."`
}

// Item says what a commit does to one entry.
type Item struct {
	Kind   Kind   `json:"kind" doc:"The kind of entry, such as policy or customer."`
	Name   string `json:"name" doc:"The entry's name."`
	Result string `json:"result" doc:"The effect on the entry: created, changed, unchanged or deleted."`
}

// Plan validates what edit drafts against l. It changes nothing.
func (l *Layer) Plan(edit func(*Draft) error) (*Plan, error) {
	d := &Draft{l: l, texts: texts{}, asSent: texts{}, files: map[string]string{}, secret: map[string]bool{}}
	if err := edit(d); err != nil {
		return nil, err
	}
	p, err := d.plan()
	faults, _ := errors.AsType[config.Faults](err)
	for i, f := range faults {
		if file := d.files[f.File]; file != "" {
			faults[i].File = file
		}
	}
	if d.faults != nil {
		return nil, append(d.faults, faults...)
	}
	return p, err
}

func (d *Draft) plan() (p *Plan, err error) {
	l := d.l
	for _, spec := range kinds {
		if spec.checkDraft != nil {
			if err := spec.checkDraft(d); err != nil {
				return nil, err
			}
		}
	}
	p = &Plan{
		Values: map[string]string{},
		Next:   l.clone(),
		Result: Result{Log: l.State.Log, Store: l.Base.Control.Backend(), Items: []Item{}, Diff: []Difference{}},
	}
	d.warnOfReadmitted()
	p.Warnings = d.warnings
	p.Next.Conf, err = l.with(d.texts)
	if err != nil {
		return nil, cmp.Or(d.errorsAsSent(), err)
	}
	for _, spec := range kinds {
		if spec.checkPlan != nil {
			if err := spec.checkPlan(d, p); err != nil {
				return nil, err
			}
		}
	}
	p.Next.planned = p.Values
	for _, key := range slices.Sorted(maps.Keys(d.texts)) {
		if err := d.planEntry(p, key); err != nil {
			return nil, fault(key, err.Error())
		}
	}
	p.Diff = append(p.Diff, l.activeDiff(l.changesTo(p.Values), l.Conf, p.Next.Conf)...)
	d.planCustomers(p)
	d.planEntries(p, d.blocks)
	d.planEntries(p, d.annotations)
	return p, nil
}

// errorsAsSent validates the texts as their author wrote them, so that an error has the right line and column.
func (d *Draft) errorsAsSent() error {
	if len(d.asSent) == 0 {
		return nil
	}
	original := maps.Clone(d.texts)
	maps.Copy(original, d.asSent)
	_, err := d.l.with(original)
	return err
}

// planEntry adds a drafted key to p's items and, if it changes, to p's values.
func (d *Draft) planEntry(p *Plan, key string) error {
	value, err := d.value(key)
	if err != nil {
		return err
	}
	l := d.l
	kind, name := split(key)
	old := l.stored(key).Value
	equivalent := kind.spec().equivalent
	mayKeep := equivalent != nil && l.misfit(key) == nil && seal.Sealed(old) == seal.Sealed(value)
	item := Item{Kind: kind, Name: name, Result: "changed"}
	switch {
	case old == value:
		item.Result = "unchanged"
	case old == "":
		item.Result = "created"
	case value == "":
		item.Result = "deleted"
	case mayKeep && equivalent(l.Conf, p.Next.Conf, name):
		item.Result = "unchanged"
		value = old
	}
	delete(p.Next.misfits, key)
	p.Items = append(p.Items, item)
	if value != old {
		p.Values[key] = value
	}
	return nil
}

// planEntries adds drafted entries that are no part of the configuration to p.
func (d *Draft) planEntries(p *Plan, values map[string]string) {
	changes := d.l.changesTo(values)
	for _, ch := range changes {
		kind, name := split(ch.Key)
		item := Item{Kind: kind, Name: name, Result: "changed"}
		if ch.Old == "" {
			item.Result = "created"
		} else if ch.New == "" {
			item.Result = "deleted"
		}
		p.Items = append(p.Items, item)
		p.Values[ch.Key] = ch.New
	}
	p.Diff = append(p.Diff, d.l.Diff(values)...)
}

// value returns a valid text as the store keeps it.
func (d *Draft) value(key string) (_ string, err error) {
	text := d.texts[key]
	if text == nil {
		return "", nil
	}
	if bytes.Contains(text, []byte("[redacted]")) {
		return "", errors.New("the text contains [redacted] in place of a secret: replace it with the actual secret")
	}
	kind, _ := split(key)
	spec := kind.spec()
	if spec.encode != nil {
		if text, err = spec.encode(text); err != nil {
			return "", err
		}
	}
	if !spec.neverSealed && (d.secret[key] || d.l.Base.HoldsSecret(text)) {
		return d.l.keys.sealing.Seal(key, string(text))
	}
	return string(text), nil
}

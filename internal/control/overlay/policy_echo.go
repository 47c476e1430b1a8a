package overlay

import (
	"encoding/json"
	"maps"
	"slices"

	"weir/internal/config"
)

// This file accepts a policy as the API has shown it.

// object is a JSON object whose values are canonical, so that equal values have equal bytes.
type object map[string]json.RawMessage

// derivedField has the result of [Layer.DerivedBursts].
const derivedField = "derived_bursts"

// readOnlyFields are what the API shows beside a policy's keys.
var readOnlyFields = []string{"source", "durable", "misfit", "warnings", "excess", "adaptive", derivedField}

// objectOf returns nil unless text is an object.
func objectOf(text []byte) (o object) {
	canonical, err := config.Canonical(text)
	if err != nil || json.Unmarshal(canonical, &o) != nil {
		return nil
	}
	return o
}

func viewAsObject(view any) object {
	text, _ := json.Marshal(view) // Views always marshal.
	return objectOf(text)
}

// policyAsWritten drops the read-only fields of a policy that was read, and the unchanged values that its author has not written.
// Those were derived or inherited, and must go on following what they come from.
func policyAsWritten(l *Layer, name string, text []byte) []byte {
	sent := objectOf(text)
	if sent["source"] == nil && sent["durable"] == nil {
		if sent[derivedField] == nil {
			return text
		}
		delete(sent, derivedField) // An older client has removed the read-only fields that it knows.
		return compact(sent)
	}
	sent.dropDerivedBursts()
	for _, field := range readOnlyFields {
		delete(sent, field)
	}
	// A child that leaves its parent has nothing to inherit from.
	if current := policyNamed(l.Conf, name); current != nil && (current.Parent == "" || isSet(sent["parent"])) {
		shown, written := viewAsObject(current.View()), objectOf(l.text(Policy.key(name)))
		dropDerivedOfOverrides(sent, shown, written)
		sent.dropDerived(shown, written)
	}
	return compact(sent)
}

// bursts is the bursts of a policy's text or view.
type bursts struct {
	Burst     json.RawMessage
	Overrides []struct {
		When  string
		Burst json.RawMessage
	}
}

// DerivedBursts returns the bursts that a stored policy shows but doesn't have written, by the override's condition or by "" for
// its own. With them, a body that is sent twice or under another name still tells which bursts follow the limit.
// For a policy of the file, it returns only the policy's own.
func (l *Layer) DerivedBursts(r Resource) map[string]any {
	if !r.FromAPI && !r.omitsBurst {
		return nil
	}
	var shown, written bursts
	view, _ := json.Marshal(r.View) // Views always marshal.
	if json.Unmarshal(view, &shown) != nil {
		return nil
	}
	if !r.FromAPI {
		return map[string]any{"": shown.Burst}
	}
	err := json.Unmarshal(l.text(Policy.key(r.Name)), &written)
	if err != nil || len(shown.Overrides) != len(written.Overrides) {
		return nil
	}
	derived := map[string]any{}
	if isWritten(shown.Burst) && !isWritten(written.Burst) {
		derived[""] = shown.Burst
	}
	for i, o := range shown.Overrides {
		if isWritten(o.Burst) && !isWritten(written.Overrides[i].Burst) {
			derived[o.When] = o.Burst
		}
	}
	return derived
}

// dropDerivedBursts deletes the bursts that are as they were derived when the policy was read.
func (o object) dropDerivedBursts() {
	derived := objectOf(o[derivedField])
	drop := func(from object, when string) {
		if string(from["burst"]) == string(derived[when]) {
			delete(from, "burst")
		}
	}
	drop(o, "")
	all := o.overrides()
	for _, override := range all {
		var when string
		if json.Unmarshal(override["when"], &when) == nil {
			drop(override, when)
		}
	}
	if len(all) > 0 {
		o["overrides"], _ = json.Marshal(all) // The values are valid.
	}
}

// dropDerived deletes the values that are as they were shown, unless they were written.
func (o object) dropDerived(shown, written object) {
	maps.DeleteFunc(o, func(key string, value json.RawMessage) bool {
		return string(value) == string(shown[key]) && !isWritten(written[key])
	})
}

func isWritten(value json.RawMessage) bool { return value != nil && string(value) != "null" }

func (o object) overrides() (all []object) {
	if json.Unmarshal(o["overrides"], &all) != nil {
		return nil // Applying the text reports the error.
	}
	return all
}

// dropDerivedOfOverrides is dropDerived for each override. They are matched by name, by condition, or else by place.
func dropDerivedOfOverrides(sent, shown, written object) {
	all := sent.overrides()
	before := shown.overrides()
	asWritten := written.overrides()
	if len(all) == 0 || len(before) != len(asWritten) {
		return
	}
	for i, override := range all {
		withSame := func(key string) int {
			return slices.IndexFunc(before, func(o object) bool { return isSet(o[key]) && string(o[key]) == string(override[key]) })
		}
		at := withSame("name")
		if at < 0 {
			at = withSame("when")
		}
		if at < 0 && len(all) == len(before) {
			at = i
		}
		if at >= 0 {
			override.dropDerived(before[at], asWritten[at])
		}
	}
	sent["overrides"], _ = json.Marshal(all) // The values are valid.
}

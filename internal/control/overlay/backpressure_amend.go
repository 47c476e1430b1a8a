package overlay

import (
	"encoding/json"
	"maps"

	"weir/internal/config/resolved"
)

// AmendBackpressure drafts a change of single settings, given as a JSON merge patch. The other settings of the same group
// keep their values, whether those are stored or come from the file.
func (d *Draft) AmendBackpressure(body []byte) error {
	patch := objectOf(body)
	if patch == nil || !json.Valid(body) {
		return fault("body", `the body must be a JSON object, such as {"queue": {"max_wait": "2s"}}`)
	}
	file := viewAsObject(viewBackpressure(d.l.Base))
	for name, value := range patch {
		changes := objectOf(value)
		if changes == nil {
			continue
		}
		group := d.l.pressureGroup(name, file)
		if name == "queue" {
			fitWeights(group, changes, objectOf(file[name]))
		}
		maps.Copy(group, changes)
		maps.DeleteFunc(group, func(_ string, value json.RawMessage) bool { return !isWritten(value) })
		patch[name] = compact(group)
	}
	if err := d.SetBackpressure(compact(patch)); err != nil {
		return err
	}
	d.posted = nil // The patch has omitted no key by accident.
	return nil
}

// pressureGroup returns the settings of a group such as queue, without those that are auto. It falls back to the file's view
// if the store lacks the group or has turned it off.
func (l *Layer) pressureGroup(name string, file object) object {
	text, conf := l.text(Backpressure.key(name)), l.Conf
	if objectOf(text) == nil {
		text, conf = file[name], l.Base
	}
	auto := resolved.AutoPressureKeys(conf)
	group := object{}
	for key, value := range objectOf(text) {
		if _, isAuto := auto[name+"."+key]; !isAuto {
			group[key] = value
		}
	}
	return group
}

// fitWeights drops a queue's weights together with their dimension. The file's weights return with the file's dimension.
func fitWeights(queue, changes, file object) {
	by, isChanged := changes["by"]
	switch {
	case !isChanged:
	case !isSet(by):
		delete(queue, "weights")
	case !isSet(queue["by"]) && string(by) == string(file["by"]):
		queue["weights"] = file["weights"]
	}
}

package overlay

import (
	"cmp"
	"encoding/json"
	"strings"

	"weir/config"
)

// Backpressure is the kind of backpressure/KEY: one key of that section, as canonical JSON.
const Backpressure Kind = "backpressure"

var backpressureKind = kindSpec{
	prefix:      Backpressure,
	section:     "backpressure",
	apply:       applyBackpressure,
	sectionView: viewBackpressure,
	nameAt:      backpressureKeyAt,
}

func applyBackpressure(l *Layer, conf *config.Config, changed texts) (*config.Config, error) {
	conf.Backpressure = l.Base.Backpressure
	conf.Pools = l.Base.Pools
	section := map[string]json.RawMessage{}
	for _, x := range l.all(Backpressure, changed) {
		section[x.Name] = x.Text
	}
	if len(section) == 0 {
		return conf, nil
	}
	text, err := json.Marshal(section)
	if err != nil {
		return nil, err
	}
	return conf.WithBackpressure(text)
}

func viewBackpressure(conf *config.Config) any {
	if conf.Backpressure == nil {
		return struct{}{}
	}
	return conf.Backpressure.View()
}

func backpressureKeyAt(_ *config.Config, rest string) string {
	rest = strings.TrimPrefix(rest, ".")
	return rest[:strings.IndexAny(rest+".", ".[")]
}

// SetBackpressure replaces the keys that a JSON object has.
func (d *Draft) SetBackpressure(body []byte) error {
	if _, err := config.ParseBackpressure(body); err != nil {
		return err
	}
	if err := json.Unmarshal(body, new(struct{})); err != nil {
		return config.Faults{{File: "body", Line: 1, Col: 1, Message: "the body is not a JSON object: " + err.Error()}}
	}
	var keys map[string]json.RawMessage
	text, err := config.Canonical(body)
	if err = cmp.Or(err, json.Unmarshal(text, &keys)); err != nil {
		return fault("body", err.Error())
	}
	for name, value := range keys {
		d.texts[Backpressure.key(name)] = value
	}
	return nil
}

package overlay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/config/resolved"
)

// Backpressure is the kind of backpressure/KEY: one key of that section, as canonical JSON.
const Backpressure Kind = "backpressure"

// writtenMark begins a stored value in which the defaults count as written. Up to 0.7.0 they counted as auto, and the values of
// those releases keep that effect. The mark is white space, because those releases reject a key that they don't know.
const writtenMark = " "

// autoField lists the keys that are auto, in a response and in a request that sends it back.
const autoField = "x-auto"

const backpressureSection = "backpressure"

var backpressureKind = kindSpec{
	prefix:      Backpressure,
	section:     backpressureSection,
	apply:       applyBackpressure,
	sectionView: viewBackpressure,
	nameAt:      backpressureKeyAt,
	checkPlan:   warnOfBackpressure,
}

func applyBackpressure(l *Layer, conf *config.Config, changed texts) (*config.Config, error) {
	conf.Backpressure = l.Base.Backpressure
	conf.Pools = l.Base.Pools
	section := map[string]json.RawMessage{}
	for _, x := range l.all(Backpressure, changed) {
		section[x.Name] = x.Text
		if !bytes.HasPrefix(x.Text, []byte(writtenMark)) {
			section[x.Name] = withoutDefaults(x.Name, x.Text, func(path string) bool {
				// Stored priority levels have no mark up to 0.9.0, and have always counted as written.
				return path != config.PriorityLevelsKey && !resolved.IsWritten(l.Base, path)
			})
		}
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

// SetBackpressure replaces the keys that a JSON object has. Those that its x-auto lists stay auto, unless they were edited.
func (d *Draft) SetBackpressure(body []byte) error {
	body, auto, err := cutAuto(body)
	if err != nil {
		return err
	}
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
	d.posted = keys
	for name, value := range keys {
		value = withoutDefaults(name, value, func(path string) bool { return auto[path] })
		if name == "circuit_breaker" {
			value = d.withStoredStatuses(value)
		}
		if hasDefaults := !bytes.Equal(value, withoutDefaults(name, value, func(string) bool { return true })); hasDefaults {
			value = slices.Concat([]byte(writtenMark), value)
		}
		d.texts[Backpressure.key(name)] = value
	}
	return nil
}

// cutAuto takes x-auto out of a body, and returns the paths that it lists, such as backpressure.queue.max_wait.
func cutAuto(body []byte) (rest []byte, auto map[string]bool, err error) {
	var keys map[string]json.RawMessage
	if json.Unmarshal(body, &keys) != nil || keys[autoField] == nil {
		return body, nil, nil //nolint:nilerr // The parser of the section has the better message.
	}
	var listed map[string]string
	if json.Unmarshal(keys[autoField], &listed) != nil {
		return nil, nil, fault("body", autoField+" must be the object that GET "+Backpressure.url()+" returns")
	}
	auto = map[string]bool{}
	for path := range listed {
		auto["backpressure."+strings.TrimPrefix(path, "backpressure.")] = true
	}
	delete(keys, autoField)
	return compact(keys), auto, nil
}

// withoutDefaults removes the keys from a section's value that accept auto, have their nominal value, and pass the test.
func withoutDefaults(name string, value []byte, isAuto func(path string) bool) []byte {
	var keys map[string]json.RawMessage
	if json.Unmarshal(value, &keys) != nil {
		return value
	}
	before := len(keys)
	for key, own := range keys {
		if path := "backpressure." + name + "." + key; isAuto(path) && resolved.IsNominal(path, own) {
			delete(keys, key)
		}
	}
	if len(keys) == before {
		return value
	}
	// With nothing left but auto, the section would count as omitted.
	maps.DeleteFunc(keys, func(_ string, own json.RawMessage) bool { return string(own) == `"auto"` })
	return compact(keys)
}

// withStoredStatuses keeps the statuses that an earlier call has set, if a circuit_breaker omits them.
func (d *Draft) withStoredStatuses(breaker []byte) []byte {
	var was, keys map[string]json.RawMessage
	_ = json.Unmarshal(d.l.text(Backpressure.key("circuit_breaker")), &was) // Nothing may be stored.
	_ = json.Unmarshal(breaker, &keys)                                      // It may be null or auto.
	if was["statuses"] == nil || keys == nil || keys["statuses"] != nil {
		return breaker
	}
	keys["statuses"] = was["statuses"]
	return compact(keys)
}

func warnOfBackpressure(d *Draft, p *Plan) error {
	warnOfOmittedKeys(d, p)
	warnOfSingleEndpoints(d, p)
	return nil
}

// warnOfSingleEndpoints says what a posted threshold does in the pools that have one endpoint.
func warnOfSingleEndpoints(d *Draft, p *Plan) {
	var posted map[string]json.RawMessage
	_ = json.Unmarshal(d.texts[Backpressure.key("circuit_breaker")], &posted) // The draft may have none.
	if posted["failure_threshold"] == nil {
		return
	}
	var names []string
	conf := p.Next.Conf
	for i := range conf.Pools {
		pool := &conf.Pools[i]
		isSingle := len(pool.Endpoints) == 1 || pool.Demo != nil
		if isSingle && pool.Breaker.Statuses == "" && resolved.InheritsThreshold(conf, pool) {
			names = append(names, pool.Name)
		}
	}
	if len(names) > 0 {
		p.Warnings = append(p.Warnings, config.Fault{Message: fmt.Sprintf("in a pool with one endpoint (%s), the breaker opens only once "+
			"its failures span three different paths, and only 502, 503 and 504 responses count; "+
			`to count every server error on any path, add "statuses": ["500-599"]`, printable.List(names, 5))})
	}
}

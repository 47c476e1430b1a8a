package overlay

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"weir/internal/config"
)

// Drain is the kind of drain/POOL/ADDRESS: true, or false to exempt one address of a drained host name.
const Drain Kind = "drain"

const drainSection = "pools"

var drainKind = kindSpec{
	prefix:      Drain,
	section:     drainSection,
	apply:       applyDrains,
	neverSealed: true,
	path:        drainPath,
	settings:    drainSettings,
}

func applyDrains(l *Layer, conf *config.Config, changed texts) (*config.Config, error) {
	conf.Drains = map[string]map[string]bool{}
	for _, x := range l.all(Drain, changed) {
		pool, address, _ := strings.Cut(x.Name, "/")
		if conf.Drains[pool] == nil {
			conf.Drains[pool] = map[string]bool{}
		}
		conf.Drains[pool][address] = string(x.Text) == "true"
	}
	return conf, nil
}

func drainPath(name string) string { return strings.Replace(name, "/", ".endpoints.", 1) + ".drained" }

func drainSettings(l *Layer) (all []config.Setting) {
	for e := range l.State.Entries(Drain.key("")) {
		_, name := split(e.Key)
		all = append(all, config.Setting{
			Key:    drainSection + "." + drainPath(name),
			Value:  e.Value == "true",
			Source: cmp.Or(l.source(e.Key), "store"),
		})
	}
	return all
}

// Draining drains an endpoint, or ends its drain.
type Draining struct {
	Pool    string `json:"pool" doc:"The pool's name."`
	Address string `json:"address" doc:"The endpoint's address."`
	Drained *bool  `json:"drained" doc:"Whether to drain the endpoint. Defaults to true. Set it to false to return the endpoint to service."`
}

// Endpoints returns the configured name of an endpoint of a running pool and, if address is that name, its resolved addresses.
type Endpoints func(pool, address string) (name string, resolved []string, err error)

// Drain sets an endpoint's drain. A stored drain can be ended even if its endpoint is gone.
func (d *Draft) Drain(x Draining, find Endpoints) error {
	key := func(address string) string { return Drain.key(x.Pool + "/" + address) }
	has := func(address string) bool {
		text, drafted := d.texts[key(address)]
		return text != nil || !drafted && d.l.stored(key(address)).Value != ""
	}
	name, resolved, err := find(x.Pool, x.Address)
	if err != nil && !has(x.Address) {
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	for _, address := range resolved { // a call for a host name overrules earlier ones for its addresses
		if has(address) {
			d.texts[key(address)] = nil
		}
	}
	d.texts[key(x.Address)] = nil
	if drained := x.Drained == nil || *x.Drained; drained || has(name) {
		d.texts[key(x.Address)] = strconv.AppendBool(nil, drained)
	}
	return nil
}

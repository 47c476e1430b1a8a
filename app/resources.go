package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"weir/admin"
	"weir/config"
	"weir/gateway/pace"
	"weir/overlay"
)

// collection is the policies or the switches.
type collection struct {
	a    *app
	kind overlay.Kind
	live func(name string) any // more keys, which change on their own and are not part of the ETag
}

func (c controller) Policies() admin.Collection {
	round := func(units float64) float64 { return math.Round(units*100) / 100 }
	return collection{c.a, overlay.Policy, func(name string) any {
		// bound is the worst excess while all gateways are connected; seen is the highest that this gateway knows of.
		if bound, seen, shared := c.a.gw.Snapshot().Policies.Excess(name); shared {
			return map[string]any{"excess": map[string]float64{"bound": round(bound), "seen": round(seen)}}
		}
		return nil
	}}
}

func (c controller) Switches(values map[string]string) (admin.Collection, error) {
	snap := c.a.gw.Snapshot()
	states, err := snap.Switches.States(values)
	return collection{c.a, overlay.Switch, func(name string) any {
		if now := c.a.gw.Snapshot(); now != snap { // after a write
			snap = now
			states, _ = now.Switches.States(values)
		}
		return states[name]
	}}, err
}

func (c collection) view(r overlay.Resource, warnings ...config.Fault) any {
	source := "file"
	if r.FromAPI {
		source = "api"
	}
	return joined{r.View, struct {
		Source   string          `json:"source"`
		Durable  bool            `json:"durable"`
		Misfit   *overlay.Misfit `json:"misfit,omitempty"`
		Warnings config.Faults   `json:"warnings,omitempty"`
	}{source, !r.FromAPI || c.a.store.Durable(), r.Misfit, warnings}, c.live(r.Name)}
}

func (c collection) List() any {
	views := []any{}
	for _, r := range c.a.layer.Load().List(c.kind) {
		views = append(views, c.view(r))
	}
	return views
}

func (c collection) Get(name string) (any, string, error) {
	r, err := c.a.layer.Load().Get(c.kind, name)
	if err != nil {
		return nil, "", err
	}
	return c.view(r), r.ETag(), nil
}

// write answers with the version that it wrote, even if another writer has replaced it since.
func (c collection) write(w *admin.Write, verb, name string, edit func(*overlay.Draft) error) (created bool, view any, etag string, err error) {
	plan, err := c.a.change(w, verb+" "+string(c.kind), name, edit)
	if err != nil {
		return false, nil, "", err
	}
	r, err := plan.Next.Get(c.kind, name)
	if now, _ := c.a.layer.Load().Get(c.kind, name); now.Misfit != nil { // a reload or a disk failure came between trial and install
		r.Misfit = now.Misfit
	}
	return plan.Items[0].Result == "created", c.view(r, plan.Warnings...), r.ETag(), err
}

func (c collection) Create(w *admin.Write, body []byte) (name string, view any, etag string, err error) {
	name = config.ExtraName(body)
	_, view, etag, err = c.write(w, "create", name, func(d *overlay.Draft) error { return d.Create(c.kind, name, body) })
	return name, view, etag, err
}

func (c collection) Put(w *admin.Write, name string, body []byte) (created bool, view any, etag string, err error) {
	return c.write(w, "put", name, func(d *overlay.Draft) error {
		return cmp.Or(d.Require(c.kind, name, w.IfMatch), d.Put(c.kind, name, body))
	})
}

func (c collection) Delete(w *admin.Write, name string) error {
	_, err := c.a.change(w, "delete "+string(c.kind), name, func(d *overlay.Draft) error {
		err := d.Delete(c.kind, name)
		if errors.Is(err, overlay.ErrNotFound) {
			return err
		}
		return cmp.Or(d.Require(c.kind, name, w.IfMatch), err)
	})
	return err
}

func (c controller) Backpressure() (any, string) { return c.backpressure(c.a.layer.Load().Layer) }

func (c controller) backpressure(l *overlay.Layer) (view any, etag string) {
	r, _ := l.Get(overlay.Backpressure, "") // it always exists
	snap, byAPI := c.a.gw.Snapshot(), l.Names(overlay.Backpressure)
	return joined{r.View, struct {
		Enabled bool            `json:"enabled"`
		ByAPI   []string        `json:"by_api"`
		Durable bool            `json:"durable"`
		Misfit  *overlay.Misfit `json:"misfit,omitempty"`
		Load    any             `json:"load"`
		Queues  any             `json:"queues"`
		Shaping []pace.View     `json:"shaping,omitempty"`
	}{l.Conf.Backpressure != nil, byAPI, len(byAPI) == 0 || c.a.store.Durable(), r.Misfit, c.a.gw.Pools.Load.View(), snap.Pools.Queues(), snap.Shaping.Views()}}, r.ETag()
}

func (c controller) SetBackpressure(w *admin.Write, body []byte) (view any, etag string, err error) {
	plan, err := c.a.change(w, "set backpressure", "", func(d *overlay.Draft) error {
		return cmp.Or(d.Require(overlay.Backpressure, "", w.IfMatch), d.SetBackpressure(body))
	})
	if err == nil {
		view, etag = c.backpressure(plan.Next)
	}
	return view, etag, err
}

func (c controller) DropBackpressure(w *admin.Write) (view any, etag string, err error) {
	_, err = c.a.change(w, "drop backpressure", "", func(d *overlay.Draft) error {
		d.Prune(overlay.Backpressure)
		return d.Require(overlay.Backpressure, "", w.IfMatch)
	})
	if err != nil {
		return nil, "", err
	}
	if !c.a.reloaded.Load().ReloadOK { // the dropped keys may be why
		c.a.reloadFor(w) //nolint:errcheck // it has logged why
	}
	view, etag = c.Backpressure()
	return view, etag, nil
}

// joined marshals as one JSON object with the members of its parts. It skips nil parts.
type joined []any

func (parts joined) MarshalJSON() ([]byte, error) {
	var members []byte
	for _, part := range parts {
		text, err := json.Marshal(part)
		if err != nil {
			return nil, err
		}
		if part != nil && len(text) > len("{}") {
			members = append(append(members, ','), text[1:len(text)-1]...)
		}
	}
	return fmt.Appendf(nil, "{%s}", members[min(1, len(members)):]), nil
}

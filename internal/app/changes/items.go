package changes

import (
	"cmp"
	"errors"
	"math"

	"weir/internal/admin/api"
	"weir/internal/app/reloader"
	"weir/internal/config"
	"weir/internal/control/overlay"
)

// items implements api.Items for one kind of stored item.
type items[Item any] struct {
	config  *reloader.Reloader
	secrets *config.Secrets
	kind    overlay.Kind
	show    func(overlay.Resource, api.Origin) Item // may add state that is no part of the ETag
	reader  bool                                    // the caller can't edit them
}

func (e *Editor) policies(map[string]string) (api.Items[api.Policy], error) {
	round := func(units float64) float64 { return math.Round(units*100) / 100 }
	show := func(r overlay.Resource, origin api.Origin) api.Policy {
		p := api.Policy{Keys: r.View, Origin: origin, Adaptive: e.gateway.Snapshot().Policies.Adaptation(r.Name)}
		p.DerivedBursts = e.config.Active().DerivedBursts(r)
		if bound, seen, shared := e.gateway.Snapshot().Policies.Excess(r.Name); shared {
			p.Excess = &api.Excess{Bound: round(bound), Seen: round(seen)}
		}
		return p
	}
	return items[api.Policy]{config: e.config, secrets: e.gateway.Snapshot().Rules.Secrets, kind: overlay.Policy, show: show}, nil
}

func (e *Editor) switches(dimensions map[string]string) (api.Items[api.Switch], error) {
	snap := e.gateway.Snapshot()
	states, err := snap.Switches.States(dimensions)
	show := func(r overlay.Resource, origin api.Origin) api.Switch {
		if now := e.gateway.Snapshot(); now != snap { // after a write
			snap = now
			states, _ = now.Switches.States(dimensions)
		}
		return api.Switch{Keys: r.View, Origin: origin, State: states[r.Name]}
	}
	return items[api.Switch]{config: e.config, secrets: snap.Rules.Secrets, kind: overlay.Switch, show: show}, err
}

func forReader[Item any](all api.Items[Item]) api.Items[Item] {
	c := all.(items[Item])
	c.reader = true
	return c
}

// view leaves the secrets only in what the caller may edit and send back.
func (c items[Item]) view(r overlay.Resource, warnings config.Faults) Item {
	if c.reader || !r.FromAPI {
		r.View = c.secrets.View(r.View)
	}
	origin := api.Origin{Source: "file", Durable: true, Misfit: r.Misfit, Warnings: warnings}
	if r.FromAPI {
		origin.Source = "api"
		origin.Durable = c.config.Durable()
	}
	return c.show(r, origin)
}

func (c items[Item]) List() []Item {
	all := []Item{}
	for _, r := range c.config.Active().List(c.kind) {
		all = append(all, c.view(r, nil))
	}
	return all
}

func (c items[Item]) Get(name string) (item Item, etag string, err error) {
	if c.kind == overlay.Policy {
		c.config.LearnPolicies(name)
	}
	r, err := c.config.Active().Get(c.kind, name)
	if err != nil {
		return item, "", err
	}
	return c.view(r, nil), r.ETag(), nil
}

func (c items[Item]) Create(w *api.Write, body []byte) (name string, item Item, etag string, err error) {
	name = config.ExtraName(body)
	_, item, etag, err = c.write(w, "create", name, func(d *overlay.Draft) error { return d.Create(c.kind, name, body) })
	return name, item, etag, err
}

func (c items[Item]) Put(w *api.Write, name string, body []byte) (created bool, item Item, etag string, err error) {
	return c.write(w, "put", name, func(d *overlay.Draft) error {
		return cmp.Or(d.Require(c.kind, name, w.IfMatch), d.Put(c.kind, name, body))
	})
}

// write answers with the version that it wrote, even if another writer has replaced it since.
func (c items[Item]) write(w *api.Write, verb, name string, edit func(*overlay.Draft) error) (created bool, item Item, etag string, err error) {
	plan, err := c.config.Edit(w, verb+" "+string(c.kind), name, edit)
	if err != nil {
		return false, item, "", err
	}
	r, err := plan.Next.Get(c.kind, name)
	if now, _ := c.config.Active().Get(c.kind, name); now.Misfit != nil { // a reload or a disk failure came between trial and install
		r.Misfit = now.Misfit
	}
	return plan.Items[0].Result == "created", c.view(r, plan.Warnings), r.ETag(), err
}

func (c items[Item]) Delete(w *api.Write, name string) error {
	_, err := c.config.Edit(w, "delete "+string(c.kind), name, func(d *overlay.Draft) error {
		err := d.Delete(c.kind, name)
		if errors.Is(err, overlay.ErrNotFound) {
			return err
		}
		return cmp.Or(d.Require(c.kind, name, w.IfMatch), err)
	})
	return err
}

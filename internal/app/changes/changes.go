// Package changes serves the admin API for what the control store lays over the file: policies, switches, backpressure and
// drains, with their history. A write is active at this gateway when it is answered.
package changes

import (
	"cmp"
	"fmt"
	"slices"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/drains"
	"weir/internal/app/reloader"
	"weir/internal/control/overlay"
)

// Editor is the component.
type Editor struct {
	component.Base
	config  *reloader.Reloader
	gateway *gateway.Gateway
	drains  *drains.Drains
}

// New returns the component.
func New(config *reloader.Reloader, gw *gateway.Gateway, d *drains.Drains) *Editor {
	return &Editor{config: config, gateway: gw, drains: d}
}

// Routes implements component.Component.
func (e *Editor) Routes() []api.Route {
	policies := api.ItemSource[api.Policy]{Open: e.policies, Revision: e.Revision, ForReader: forReader[api.Policy]}
	switches := api.ItemSource[api.Switch]{Open: e.switches, Revision: e.Revision, Volatile: true}
	routes := slices.Concat(
		api.Policies.Routes(policies),
		api.Switches.Routes(switches),
		api.BackpressureRoutes(e, e.backpressureForReader),
		api.DrainRoutes(e.drain, e.drains.CloseStreams),
		[]api.Route{api.Handle(api.AmendPolicy, e.amendPolicy), api.Handle(api.AmendSwitch, e.amendSwitch)},
		api.HistoryRoutes(e),
	)
	previewed := []*api.Spec{
		api.Policies.Create.Spec, api.Policies.Delete.Spec, api.AmendPolicy.Spec, api.AmendSwitch.Spec,
		api.SetBackpressure.Spec, api.AmendBackpressure.Spec, api.DrainEndpoint.Spec, api.ResumeEndpoint.Spec,
	}
	for i, route := range routes {
		if slices.ContainsFunc(previewed, func(s *api.Spec) bool { return s.Pattern == route.Spec.Pattern }) {
			routes[i] = route.WithPreview()
		}
	}
	return routes
}

// Revision implements api.History.
func (e *Editor) Revision() uint64 { return e.config.Active().State.Revision }

// Changes implements api.History.
func (e *Editor) Changes(limit int, before uint64) []overlay.Change {
	return e.config.Changes(limit, before)
}

// ChangesOf lists only the changes of customers and keys, or all but those.
func (e *Editor) ChangesOf(customers bool, limit int, before uint64) []overlay.Change {
	return e.config.ChangesOf(customers, limit, before)
}

// Change implements api.History.
func (e *Editor) Change(id uint64) (overlay.Change, error) { return e.config.Active().Change(id) }

// Apply implements api.History.
func (e *Editor) Apply(w *api.Write, b *overlay.Batch) (*overlay.Result, error) {
	return e.commit(w, "apply", "", func(d *overlay.Draft) error { return d.Apply(b, e.gateway.Snapshot().Pools.Endpoint) })
}

// RestoreChange implements api.History.
func (e *Editor) RestoreChange(w *api.Write, id uint64) (*overlay.Result, error) {
	return e.commit(w, "restore", fmt.Sprint("to change ", id), func(d *overlay.Draft) error { return d.Restore(id) })
}

// RevertChange implements api.History.
func (e *Editor) RevertChange(w *api.Write, id uint64) (*overlay.Result, error) {
	return e.commit(w, "revert", fmt.Sprint("change ", id), func(d *overlay.Draft) error { return d.Revert(id) })
}

func (e *Editor) drain(w *api.Write, pool, endpoint string, drained bool) error {
	action := "ready"
	if drained {
		action = "drain"
	}
	_, err := e.commit(w, action, "pool "+pool+", endpoint "+endpoint, func(d *overlay.Draft) error {
		return d.Drain(overlay.Draining{Pool: pool, Address: endpoint, Drained: &drained}, e.gateway.Snapshot().Pools.Endpoint)
	})
	return err
}

func (e *Editor) amendPolicy(c *api.Call, x api.PolicyAmendment) (*overlay.Result, error) {
	return e.amend(c, overlay.Policy, x.Name, func(d *overlay.Draft) error { return d.AmendPolicy(x.Name, x.Body) })
}

func (e *Editor) amendSwitch(c *api.Call, x api.SwitchAmendment) (*overlay.Result, error) {
	return e.amend(c, overlay.Switch, x.Name, func(d *overlay.Draft) error { return d.AmendSwitch(x.Name, x.Body) })
}

// amend makes an edit of one item, whose If-Match is that item's ETag.
func (e *Editor) amend(c *api.Call, kind overlay.Kind, name string, edit func(*overlay.Draft) error) (*overlay.Result, error) {
	c.Audit(string(kind), name)
	err := c.Require(func() string {
		item, _ := e.config.Active().Get(kind, name)
		return item.ETag()
	})
	if err != nil {
		return nil, err
	}
	plan, err := e.config.Edit(c.Write, "change "+string(kind), name, func(d *overlay.Draft) error {
		return cmp.Or(edit(d), d.Require(kind, name, c.Write.IfMatch))
	})
	if err != nil {
		return nil, err
	}
	return &plan.Result, nil
}

// commit makes an edit whose If-Match is the store's revision.
func (e *Editor) commit(w *api.Write, action, detail string, edit func(*overlay.Draft) error) (*overlay.Result, error) {
	plan, err := e.config.Edit(w, action, detail, func(d *overlay.Draft) error {
		d.SetUndoOptions(w.Undo)
		err := edit(d)
		return cmp.Or(d.RequireRevision(w.IfMatch), err)
	})
	if err != nil {
		return nil, err
	}
	return &plan.Result, nil
}

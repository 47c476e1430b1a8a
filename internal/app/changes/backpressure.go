package changes

import (
	"cmp"
	"encoding/json"

	"weir/internal/admin/api"
	"weir/internal/config/resolved"
	"weir/internal/control/overlay"
)

// Backpressure implements api.BackpressureSettings.
func (e *Editor) Backpressure() (view api.Backpressure, etag string) {
	return e.backpressure(e.config.Active().Layer)
}

func (e *Editor) backpressure(l *overlay.Layer) (view api.Backpressure, etag string) {
	r, _ := l.Get(overlay.Backpressure, "") // it always exists
	snap := e.gateway.Snapshot()
	byAPI := l.Names(overlay.Backpressure)
	return api.Backpressure{
		Keys:    r.View,
		Enabled: l.Conf.Backpressure != nil,
		ByAPI:   byAPI,
		Durable: len(byAPI) == 0 || e.config.Durable(),
		Misfit:  r.Misfit,
		Load:    e.gateway.Pools.Load.View(),
		Queues:  snap.Pools.Queues(),
		Shaping: snap.Shaping.Views(),
		Auto:    resolved.AutoPressureKeys(l.Conf),
	}, r.ETag()
}

func (e *Editor) backpressureForReader(view api.Backpressure) api.Backpressure {
	view.Keys = e.gateway.Snapshot().Rules.Secrets.View(view.Keys)
	return view
}

// SetBackpressure lays the keys in body over those of the file.
func (e *Editor) SetBackpressure(w *api.Write, body []byte) (view api.Backpressure, etag string, err error) {
	return e.editBackpressure(w, func(d *overlay.Draft) error { return d.SetBackpressure(withoutState(body)) })
}

// AmendBackpressure changes only the settings in patch.
func (e *Editor) AmendBackpressure(w *api.Write, patch []byte) (view api.Backpressure, etag string, err error) {
	return e.editBackpressure(w, func(d *overlay.Draft) error { return d.AmendBackpressure(patch) })
}

func (e *Editor) editBackpressure(w *api.Write, edit func(*overlay.Draft) error) (view api.Backpressure, etag string, err error) {
	plan, err := e.config.Edit(w, "set backpressure", "", func(d *overlay.Draft) error {
		return cmp.Or(d.Require(overlay.Backpressure, "", w.IfMatch), edit(d))
	})
	if err != nil {
		return view, "", err
	}
	for _, warning := range plan.Warnings {
		w.Warn(warning.Message)
	}
	view, etag = e.backpressure(plan.Next)
	return view, etag, nil
}

// withoutState drops the fields that are no settings, if a body is a whole response that was sent back.
func withoutState(body []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil || fields["by_api"] == nil {
		return body
	}
	for _, name := range []string{"enabled", "by_api", "durable", "misfit", "load", "queues", "shaping", "warnings"} {
		delete(fields, name)
	}
	settings, _ := json.Marshal(fields) // The values are valid.
	return settings
}

// DropBackpressure removes all stored keys of the section.
func (e *Editor) DropBackpressure(w *api.Write) (view api.Backpressure, etag string, err error) {
	_, err = e.config.Edit(w, "drop backpressure", "", func(d *overlay.Draft) error {
		d.Prune(overlay.Backpressure)
		return d.Require(overlay.Backpressure, "", w.IfMatch)
	})
	if err != nil {
		return view, "", err
	}
	if !e.config.LastReload().ReloadOK { // the dropped keys may be why
		_, _ = e.config.Reload(w) // it has logged any error
	}
	view, etag = e.Backpressure()
	return view, etag, nil
}

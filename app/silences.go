package app

import (
	"encoding/json"
	"fmt"
	"time"

	"weir/admin"
	"weir/alerts"
	"weir/control"
)

const (
	silencePrefix = "silence/"
	maxSilences   = 200
)

// readSilences returns the silences in force, and the values that delete the expired ones.
func readSilences(state *control.State) (live []alerts.Silence, expired map[string]string) {
	expired = map[string]string{}
	for e := range state.Entries(silencePrefix) {
		var s alerts.Silence
		if json.Unmarshal([]byte(e.Value), &s) != nil {
			continue // a later version may have written it
		}
		if time.Now().Before(s.Until) {
			live = append(live, s)
		} else {
			expired[e.Key] = ""
		}
	}
	return live, expired
}

func (a *app) silences() []alerts.Silence {
	live, _ := readSilences(a.store.State())
	return live
}

func (c controller) Silence(w *admin.Write, s alerts.Silence) error {
	return c.a.annotate(w, "silence", s.ID, func(state *control.State) (map[string]string, error) {
		live, values := readSilences(state)
		if len(live) >= maxSilences {
			return nil, fmt.Errorf("%w: there are %d silences already: end one first", admin.ErrConflict, maxSilences)
		}
		text, err := json.Marshal(s)
		values[silencePrefix+s.ID] = string(text)
		return values, err
	})
}

func (c controller) Unsilence(w *admin.Write, id string) error {
	return c.a.annotate(w, "unsilence", id, func(state *control.State) (map[string]string, error) {
		if state.Get(silencePrefix+id).Value == "" {
			return nil, fmt.Errorf("%w: there is no silence %.60q", admin.ErrNotFound, id)
		}
		return map[string]string{silencePrefix + id: ""}, nil
	})
}

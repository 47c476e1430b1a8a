package alerting

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/monitor/alerts"
)

const (
	silencePrefix = string(overlay.Silence) + "/"
	maxSilences   = 200
)

// readSilences returns the silences that are active, and the values that delete the expired ones.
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

func (a *Alerting) silences() []alerts.Silence {
	live, _ := readSilences(a.from.Store.State())
	for _, s := range live {
		_ = a.hideKeys(s.Match) // a dimension may have become secret since
	}
	return live
}

// hideKeys replaces the secret values among a silence's labels by the hashes that alerts have. It leaves one that it can't replace,
// and returns an error.
func (a *Alerting) hideKeys(match alerts.Labels) error {
	s := a.from.Gateway.Snapshot()
	if tenant := match["tenant"]; tenant != "" && !strings.HasSuffix(tenant, "*") {
		match["tenant"] = s.Policies.NameOf(s.Conf.Usage.By, tenant)
	}
	key, isPrefix := strings.CutSuffix(match["key"], "*")
	name, certain := s.Policies.QuotaName(strings.TrimSuffix(match["policy"], "*"), key)
	switch {
	case key == "" || strings.HasPrefix(key, "#") || certain && name == key:
	case !certain:
		return fmt.Errorf("%w: some quotas hash their keys and other quotas do not; add a `policy` label to select one quota", api.ErrInvalid)
	case isPrefix:
		return fmt.Errorf("%w: alerts contain only hashes of these keys, so a prefix cannot match: specify the full key", api.ErrInvalid)
	default:
		match["key"] = name
	}
	return nil
}

func (a *Alerting) silence(c *api.Call, x api.NewSilence) (alerts.Silence, error) {
	s := x.Silence
	if err := a.hideKeys(s.Match); err != nil {
		return alerts.Silence{}, err
	}
	return s, a.from.Config.Annotate(c.Write, "silence", s.ID, func(state *control.State) (map[string]string, error) {
		live, values := readSilences(state)
		if len(live) >= maxSilences {
			return nil, fmt.Errorf("%w: the limit of %d silences has been reached: remove one first", api.ErrConflict, maxSilences)
		}
		text, err := json.Marshal(s)
		values[silencePrefix+s.ID] = string(text)
		return values, err
	})
}

func (a *Alerting) unsilence(c *api.Call, p api.IDPath) (api.Deleted, error) {
	id := p.ID
	return api.Deleted{Deleted: id}, a.from.Config.Annotate(c.Write, "unsilence", id, func(state *control.State) (map[string]string, error) {
		if state.Get(silencePrefix+id).Value == "" {
			return nil, fmt.Errorf("%w: there is no silence %.60q", api.ErrNotFound, id)
		}
		return map[string]string{silencePrefix + id: ""}, nil
	})
}

package receiver

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/monitor/alerts"
	"weir/internal/monitor/events/webhook"
	"weir/internal/remote/outbound"
)

// maxSilenceList is the size limit of Alertmanager's list, which includes the silences that ended in the last days.
const maxSilenceList = 16 << 20

// managerSilence is a silence in Alertmanager's API.
type managerSilence struct {
	ID        string    `json:"id,omitempty"`
	Matchers  []matcher `json:"matchers"`
	StartsAt  time.Time `json:"startsAt"`
	EndsAt    time.Time `json:"endsAt"`
	CreatedBy string    `json:"createdBy"`
	Comment   string    `json:"comment"`
	Status    struct {
		State string `json:"state"`
	} `json:"status,omitzero"`
}

type matcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual bool   `json:"isEqual"`
}

// silenceMirror keeps a copy of each of a fleet's silences in Alertmanager. It holds no state, so any gateway can take
// over. It leaves the silences of others alone.
type silenceMirror struct {
	poster *outbound.Poster
	alerts url.URL // the address of alerts, beside which silences are
	fleet  string
}

func newSilenceMirror(o webhook.Options, alertsURL url.URL, fleet string) *silenceMirror {
	poster := outbound.NewPoster(outbound.PostOptions{
		URL:         o.URL,
		SecretURL:   true,
		Header:      o.Header,
		TLS:         o.TLS,
		Timeout:     o.Timeout,
		MaxResponse: maxSilenceList,
	})
	return &silenceMirror{poster: poster, alerts: alertsURL, fleet: fleet}
}

func (m *silenceMirror) author() string { return "weir " + m.fleet }

// sync makes Alertmanager's copies equal to silences.
func (m *silenceMirror) sync(ctx context.Context, silences []alerts.Silence) error {
	defer m.poster.Close()
	list, err := m.call(ctx, http.MethodGet, "silences", nil)
	if err != nil {
		return err
	}
	var copies []managerSilence
	if json.Unmarshal(list, &copies) != nil {
		return errors.New("the response is not an Alertmanager silence list, or is larger than 16 MiB")
	}
	copies = slices.DeleteFunc(copies, func(c managerSilence) bool {
		return c.CreatedBy != m.author() || c.Status.State == "expired"
	})
	var failure error // one refusal must not keep the other silences away
	for _, s := range silences {
		want := m.copyOf(s)
		if i := slices.IndexFunc(copies, func(c managerSilence) bool { return c.Comment == want.Comment }); i >= 0 {
			had := copies[i]
			copies = slices.Delete(copies, i, i+1)
			if want.EndsAt.Sub(had.EndsAt) < time.Second || time.Until(had.EndsAt) > alerts.SilenceLease/2 {
				continue
			}
			want.ID = had.ID
			want.StartsAt = had.StartsAt
		}
		body, _ := json.Marshal(want) // strings and times
		if _, err := m.call(ctx, http.MethodPost, "silences", body); err != nil {
			failure = err
		}
	}
	for _, c := range copies {
		if _, err := m.call(ctx, http.MethodDelete, "silence/"+c.ID, nil); err != nil {
			failure = err
		}
	}
	return failure
}

// copyOf returns a silence for the same alerts as s. Like s, it lets test messages pass.
func (m *silenceMirror) copyOf(s alerts.Silence) managerSilence {
	c := managerSilence{
		Matchers: []matcher{
			{Name: "fleet", Value: m.fleet, IsEqual: true},
			{Name: "alertname", Value: "weir_.+", IsRegex: true, IsEqual: true},
			{Name: "kind", Value: alerts.TestKind},
		},
		StartsAt:  time.Now().Add(-time.Minute), // so that it is active at once if Alertmanager's clock is behind
		EndsAt:    time.Now().Add(min(time.Until(s.Until), alerts.SilenceLease)),
		CreatedBy: m.author(),
		Comment:   strings.TrimSpace("silence " + s.ID + " until " + s.Until.UTC().Format(time.RFC3339) + " " + s.Note),
	}
	for _, name := range slices.Sorted(maps.Keys(s.Match)) {
		value, isPrefix := strings.CutSuffix(s.Match[name], "*")
		if isPrefix && value == "" {
			value = ".+"
		} else if isPrefix {
			value = regexp.QuoteMeta(value) + ".*"
		}
		c.Matchers = append(c.Matchers, matcher{Name: name, Value: value, IsRegex: isPrefix, IsEqual: true})
	}
	return c
}

func (m *silenceMirror) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	u := m.alerts
	u.Path = strings.TrimSuffix(u.Path, "alerts") + path
	if method == http.MethodGet {
		query := u.Query()
		query.Add("filter", "fleet="+strconv.Quote(m.fleet))
		u.RawQuery = query.Encode()
	}
	response, err := m.poster.Call(ctx, method, u.String(), http.Header{"Content-Type": {"application/json"}}, body)
	if err == nil && !response.OK() {
		err = m.poster.Refusal(response)
	}
	return response.Body, err
}

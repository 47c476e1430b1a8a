package analytics

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/internal/base/credential"
	"weir/internal/control"
	"weir/internal/control/overlay"
)

// Operators' notes are JSON values in the control store.
const (
	eventPrefix = string(overlay.PlannedEvent) + "/"
	markPrefix  = string(overlay.WrongAnomaly) + "/"
	noteLife    = 90 * 24 * time.Hour // after an event's end, and after a mark was made
	maxNotes    = 1000                // of each kind
)

// An edit's error wraps one of these.
var (
	ErrNotFound = errors.New("not found")
	ErrInvalid  = errors.New("invalid")
)

var eventName = regexp.MustCompile(`^[\pL\pN][\pL\pN_.-]{0,63}$`)

// Event is a planned event. The anomalies that it explains raise no alarm. Empty fields match everything.
type Event struct {
	Name    string    `json:"name" doc:"The event's name. In a request it is optional, and must match the name in the path."`
	From    time.Time `json:"from,omitzero" doc:"When the event starts. Defaults to now."`
	Until   time.Time `json:"until" doc:"When the event ends."`
	Tenant  string    `json:"tenant,omitempty" doc:"The tenant that the event affects. If omitted, it affects all tenants."`
	Route   string    `json:"route,omitempty" doc:"The route that the event affects. If omitted, it affects all routes."`
	Metrics []string  `json:"metrics,omitempty" doc:"The metrics that the event affects: errors, latency, refusals or requests. Defaults to all."`
}

// explains is false for an incident that outlasts the event.
func (p *Event) explains(inc *incident, interval time.Duration) bool {
	return inc.Began.Add(interval).After(p.From) && inc.Began.Before(p.Until) && !inc.Last.After(p.Until.Add(calmEnough*interval)) &&
		(p.Tenant == "" || credential.Shorten(p.Tenant) == credential.Shorten(inc.Tenant)) && (p.Route == "" || p.Route == inc.Route) &&
		(len(p.Metrics) == 0 || slices.Contains(p.Metrics, inc.Metric))
}

func (p *Event) check(set *Settings) error {
	switch {
	case !eventName.MatchString(p.Name):
		return errors.New("the name must be 1 to 64 letters, digits, dots, dashes or underscores")
	case !p.Until.After(p.From):
		return fmt.Errorf("the end time (until) must be later than the start time (%s)", p.From.Format(time.RFC3339))
	case p.Route != "" && !set.has(Subject{route, p.Route}):
		return fmt.Errorf("unknown route %q: see GET /api/v1/routes for a list", p.Route)
	case p.Tenant != "" && len(set.By) == 0:
		return errors.New("this gateway does not track usage by tenant: set usage.by")
	}
	for _, metric := range p.Metrics {
		if !slices.Contains(metrics[:], metric) {
			return fmt.Errorf("unknown metric %q: use %s", metric, strings.Join(metrics[:], ", "))
		}
	}
	return nil
}

// shownInEvent is shown for a tenant that an operator wrote. A name with too few values matches no series, but it is shown
// as it is unless one of the first dimensions is secret.
func (set *Settings) shownInEvent(tenant string) string {
	if missing := len(set.By) - 1 - strings.Count(tenant, ":"); missing > 0 {
		if whole := tenant + strings.Repeat(":", missing); set.shown(whole) == whole {
			return tenant
		}
	}
	return set.shown(tenant)
}

// mark says that an anomaly was a false alarm.
type mark struct {
	ID       string    `json:"id"`
	Until    time.Time `json:"until"` // when it was made
	Findings []Finding `json:"findings"`
}

type marks []mark

// covers reports whether f is not much stronger than the false alarm of the same series.
func (m mark) covers(f *Finding) bool {
	i := indexOf(m.Findings, f)
	return i >= 0 && f.At.Sub(m.Until) < noteLife && f.factor() < margin*m.Findings[i].factor()
}

// cover also looks for f as it is shown, since marks are made from reports.
func (all marks) cover(f *Finding, set *Settings) bool {
	shown := set.shownFindings([]Finding{*f})
	return slices.ContainsFunc(all, func(m mark) bool { return m.covers(f) || m.covers(&shown[0]) })
}

// notes is a decoded state of the control store.
type notes struct {
	of     *control.State
	events []Event
	marks  marks
}

func (e *Engine) notes() *notes {
	n, state := e.decoded.Load(), e.o.Control()
	if n == nil || n.of != state {
		n = &notes{state, decodeAll[Event](state, eventPrefix), decodeAll[mark](state, markPrefix)}
		e.decoded.Store(n)
	}
	return n
}

func decodeAll[T any](state *control.State, prefix string) []T {
	all := []T{}
	for entry := range state.Entries(prefix) {
		if v := new(T); json.Unmarshal([]byte(entry.Value), v) == nil {
			all = append(all, *v)
		}
	}
	return all
}

// Announce returns the edit that creates or replaces a planned event. It begins now unless it says otherwise.
func (e *Engine) Announce(p Event) control.Edit {
	p.From = cmp.Or(p.From, e.Now().Truncate(time.Second))
	p.Tenant = e.o.Settings().shownInEvent(p.Tenant)
	return func(state *control.State) (map[string]string, error) {
		if err := p.check(e.o.Settings()); err != nil {
			return nil, fmt.Errorf("%w event: %w", ErrInvalid, err)
		}
		return e.put(state, eventPrefix, p.Name, p)
	}
}

// MarkWrong returns the edit that marks an anomaly as a false alarm.
func (e *Engine) MarkWrong(id string) control.Edit {
	return func(state *control.State) (map[string]string, error) {
		for _, a := range e.Report().Anomalies {
			if a.ID == id {
				return e.put(state, markPrefix, id, mark{id, e.Now(), a.Findings})
			}
		}
		return nil, fmt.Errorf("anomaly %q %w: run weir anomalies --all for a list", id, ErrNotFound)
	}
}

// Cancel returns the edit that deletes a planned event.
func Cancel(name string) control.Edit { return remove(eventPrefix+name, "planned event "+name) }

// Unmark returns the edit that undoes MarkWrong.
func Unmark(id string) control.Edit { return remove(markPrefix+id, "false alarm mark for anomaly "+id) }

func remove(key, what string) control.Edit {
	return func(state *control.State) (map[string]string, error) {
		if state.Get(key).Value == "" {
			return nil, fmt.Errorf("%s %w: run weir anomalies --all for a list", what, ErrNotFound)
		}
		return map[string]string{key: ""}, nil
	}
}

// put stores a note, and deletes the expired ones of its kind.
func (e *Engine) put(state *control.State, prefix, name string, note any) (map[string]string, error) {
	values, others := map[string]string{}, 0
	for entry := range state.Entries(prefix) {
		var old struct{ Until time.Time }
		if json.Unmarshal([]byte(entry.Value), &old) == nil && e.Now().Sub(old.Until) > noteLife {
			values[entry.Key] = ""
		} else if entry.Key != prefix+name {
			others++
		}
	}
	if others >= maxNotes {
		return nil, fmt.Errorf("%w: the limit of %d entries has been reached: delete some first", ErrInvalid, maxNotes)
	}
	text, err := json.Marshal(note)
	values[prefix+name] = string(text)
	return values, err
}

package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

// TopUpPrefix begins the entries top-up/CUSTOMER/ID, in which the customer's name is escaped. A top-up is not a part of its
// customer's entry, so no change of the customer can drop it, not even one by a release that has no top-ups.
const TopUpPrefix = "top-up/"

// CheckpointAction is the action of the commits that only record checkpoints. The list of changes leaves them out.
const CheckpointAction = "checkpoint top-ups"

// keepEndedTopUps is how long a top-up's ID stays taken after its period.
const keepEndedTopUps = 90 * 24 * time.Hour

// TopUp is the value of such an entry. [customer.Credit] explains the fields that the two share.
type TopUp struct {
	Customer string `json:"-"`
	ID       string `json:"-"`

	Policy  string    `json:"policy"`
	Window  string    `json:"window"`
	Units   int64     `json:"units"`
	Created time.Time `json:"created"`
	Until   time.Time `json:"until,omitzero"`

	customer.Checkpoint // The newest top-up of a period holds the latest one.

	Canceled bool `json:"canceled,omitempty"` // The entry stays, so that a repeated call adds nothing.
	Version  int  `json:"version,omitempty"`  // It counts the changes of Canceled, so that a restore can keep the latest.
}

// TopUpKey returns the key of a top-up's entry.
func TopUpKey(name, id string) string { return TopUpPrefix + url.PathEscape(name) + "/" + id }

// IsTopUp reports whether an entry's key is that of a top-up.
func IsTopUp(key string) bool { return strings.HasPrefix(key, TopUpPrefix) }

// DecodeTopUp reads an entry. Customer and ID are set even after an error.
func DecodeTopUp(key, value string) (t TopUp, err error) {
	name, id, _ := strings.Cut(strings.TrimPrefix(key, TopUpPrefix), "/")
	t.ID = id
	if t.Customer, err = url.PathUnescape(name); err != nil {
		return t, err
	}
	if err := json.Unmarshal([]byte(value), &t); err != nil {
		return t, err
	}
	if t.Units < 1 || min(t.Base, t.Covered, t.Retired) < 0 || max(t.Units, t.Base, t.Covered) > customer.MaxLimit {
		return t, errors.New("the top-up's units are out of range")
	}
	return t, nil
}

// TopUpIn returns a state's top-up. A damaged entry counts as absent.
func TopUpIn(state *control.State, key string) (TopUp, bool) {
	t, err := DecodeTopUp(key, state.Get(key).Value)
	return t, err == nil
}

// TopUpsOf returns a customer's top-ups, newest first.
func TopUpsOf(state *control.State, name string) (all []TopUp) {
	for e := range state.Entries(TopUpKey(name, "")) {
		if t, err := DecodeTopUp(e.Key, e.Value); err == nil {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b TopUp) int { return b.Created.Compare(a.Created) })
	return all
}

// Encode returns the entry's value.
func (t TopUp) Encode() string { return encode(t) }

// String names the top-up in a message.
func (t TopUp) String() string {
	return fmt.Sprintf("%s of %s (%s=+%d)", t.ID, t.Customer, t.Policy, t.Units)
}

// WithCanceled returns the top-up, canceled or active again.
func (t TopUp) WithCanceled(canceled bool) TopUp {
	if t.Canceled != canceled {
		t.Canceled = canceled
		t.Version++
	}
	return t
}

// Credit returns what the top-up adds to its period.
func (t TopUp) Credit() customer.Credit {
	c := customer.Credit{Policy: t.Policy, Window: t.Window, Until: t.Until, Checkpoint: t.Checkpoint}
	if t.Canceled {
		c.Canceled = t.Units
	} else {
		c.Units = t.Units
	}
	return c
}

// creditsOf adds up top-ups, which are newest first. It leaves out the periods that were over in every time zone when the newest was made.
func creditsOf(topUps []TopUp) (credits []customer.Credit) {
	for _, t := range topUps {
		if t.Credit().EndedBy(topUps[0].Created.Add(-customer.MaxZoneShift)) {
			continue
		}
		i := slices.IndexFunc(credits, func(c customer.Credit) bool {
			return c.Policy == t.Policy && c.Window == t.Window && c.Until.Equal(t.Until)
		})
		if i < 0 {
			credits = append(credits, t.Credit())
		} else {
			credits[i] = credits[i].Plus(t.Credit())
		}
	}
	return credits
}

// LostTopUps returns the entries of the top-ups and cancellations that known has and other lacks.
func LostTopUps(known, other *control.State) map[string]string {
	values := map[string]string{}
	for e := range known.Entries(TopUpPrefix) {
		if LacksTopUp(other, e.Key, e.Value) {
			values[e.Key] = e.Value
		}
	}
	return values
}

// LacksTopUp reports whether a state has neither this version of a top-up nor a later one.
func LacksTopUp(state *control.State, key, value string) bool {
	if state.Get(key).Value == value {
		return false
	}
	t, err := DecodeTopUp(key, value)
	there, present := TopUpIn(state, key)
	return err == nil && (!present || there.Version < t.Version || there.Version == t.Version && there.Number < t.Number)
}

// undoTopUp cancels a top-up, or takes back its cancellation. Unless that is allowed, it only notes that the top-up stays.
func (u *Undone) undoTopUp(state *control.State, key, earlier string, allowed bool) {
	current, present := TopUpIn(state, key)
	wanted, err := DecodeTopUp(key, earlier)
	canceled := err != nil || wanted.Canceled
	switch {
	case !present, canceled == current.Canceled:
	case allowed:
		u.Values[key] = current.WithCanceled(canceled).Encode()
	default:
		u.TopUps = append(u.TopUps, current.String())
	}
}

func topUpView(key, value string) string {
	t, err := DecodeTopUp(key, value)
	if err != nil || t.Canceled {
		return ""
	}
	return encode(struct {
		Policy string    `json:"policy"`
		Units  int64     `json:"units"`
		Until  time.Time `json:"until,omitzero"`
	}{t.Policy, t.Units, t.Until})
}

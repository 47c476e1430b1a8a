// Package stored says how the control store holds customers and API keys: their entries, what an undo or a restored
// backup does to them, and how a [customer.Directory] follows them. It does no I/O and reads no clock.
//
// Two rules hold throughout. A customer's past periods never change, because invoices are priced by them. A key or a customer
// that was shut out is let in again only if an operator asks for exactly that.
package stored

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

// The entries are customer/NAME and api-key/ID. Both hold JSON, and are never sealed.
const (
	CustomerPrefix = "customer/"
	KeyPrefix      = "api-key/"
)

// Holds reports whether an entry's key is that of a customer, an API key or a top-up, or records their events.
func Holds(key string) bool {
	return strings.HasPrefix(key, KeyPrefix) || strings.HasPrefix(key, CustomerPrefix) || IsTopUp(key) || isAboutSending(key)
}

// Only reports whether a commit changes customers or keys, and nothing else.
func Only(c *control.Commit) bool {
	return len(c.Changes) > 0 && !slices.ContainsFunc(c.Changes, func(ch control.Change) bool { return !Holds(ch.Key) })
}

// Customer is the value of customer/NAME. The zero value is a customer that has never existed.
type Customer struct {
	Suspended bool              `json:"suspended,omitempty"`
	Deleted   bool              `json:"deleted,omitempty"` // the entry stays for the invoices, and to refuse the name
	Dropped   bool              `json:"dropped,omitempty"` // an undo or a restore deleted it, so another may bring it back
	Limits    []customer.Limit  `json:"limits,omitempty"`  // sorted by policy
	History   []customer.Period `json:"history"`           // the last period has the current plan

	// Next is a change of plan that is dated ahead. It is kept out of History, where older releases would apply it at once.
	Next    *customer.Period  `json:"next,omitempty"`
	Details map[string]string `json:"details,omitempty"`
}

const (
	// keepPeriods is how long a period that has ended stays, and so how late a month can be billed.
	keepPeriods = 800 * 24 * time.Hour
	// MaxPeriods bounds a customer's history. Further changes of plan are refused, since dropping a period would change an invoice.
	MaxPeriods = 2000
)

// DecodeCustomer reads an entry's value. An empty value gives the zero Customer.
func DecodeCustomer(value string) (c Customer, err error) {
	if value == "" {
		return c, nil
	}
	if err := json.Unmarshal([]byte(value), &c); err != nil {
		return Customer{}, err
	}
	if len(c.History) == 0 {
		return Customer{}, errors.New("the customer has no plan history")
	}
	return c, nil
}

// CustomerIn returns a state's customer. A damaged entry counts as absent, so that a write can replace it.
func CustomerIn(state *control.State, name string) Customer {
	c, _ := DecodeCustomer(state.Get(CustomerPrefix + name).Value)
	return c
}

// Encode returns the entry's value.
func (c Customer) Encode() string { return encode(c) }

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic("BUG: an entry is not JSON: " + err.Error())
	}
	return string(text)
}

// Exists reports whether the customer was created and not deleted.
func (c Customer) Exists() bool { return len(c.History) > 0 && !c.Deleted }

// Plan returns the current plan.
func (c Customer) Plan() string { return c.latest().Plan }

func (c Customer) latest() customer.Period {
	if len(c.History) == 0 {
		return customer.Period{}
	}
	return c.History[len(c.History)-1]
}

// WithPlan returns the customer with a plan from now on. It creates one that does not exist.
func (c Customer) WithPlan(plan string, now time.Time) Customer {
	c = c.At(now)
	if !c.Exists() || plan != c.Plan() {
		c.History = c.historyWith(plan, now)
	}
	if c.Deleted {
		return Customer{History: c.History}
	}
	return c
}

// isShutOut reports whether the customer's name is refused.
func (c Customer) isShutOut() bool { return c.Suspended || c.Deleted }

// shutOutLike returns c, suspended or deleted if an operator has done that to other.
func (c Customer) shutOutLike(other Customer, now time.Time) Customer {
	if other.Deleted && !other.Dropped {
		return c.Delete(now)
	}
	c.Suspended = c.Suspended || other.Suspended
	return c
}

// Delete returns what remains of a customer that is deleted now.
func (c Customer) Delete(now time.Time) Customer {
	if !c.Exists() {
		return c
	}
	return Customer{Deleted: true, History: c.At(now).historyWith("", now), Details: c.Details}
}

// historyWith appends a period. It begins after the last one, even if this gateway's clock is behind that of the last writer.
func (c Customer) historyWith(plan string, now time.Time) []customer.Period {
	from := now.UTC().Truncate(time.Millisecond)
	if last := c.latest().From; !from.After(last) {
		from = last.Add(time.Millisecond)
	}
	kept := c.History
	for len(kept) > 1 && now.Sub(kept[1].From) > keepPeriods {
		kept = kept[1:]
	}
	return customer.WithChange(kept, customer.Period{From: from, Plan: plan})
}

// Named returns the customer as a directory holds it. The two share their slices, which no change writes to.
func (c Customer) Named(name string) *customer.Customer {
	return &customer.Customer{
		Name:      name,
		Plan:      c.Plan(),
		Suspended: c.Suspended,
		Deleted:   c.Deleted,
		Limits:    c.Limits,
		History:   c.History,
		Ahead:     c.ahead(),
		Details:   c.Details,
	}
}

// Key is the value of api-key/ID. Its times are Unix seconds, which keeps 100,000 entries small.
type Key struct {
	Hash       []byte   `json:"hash"` // SHA-256
	Customer   string   `json:"customer"`
	Name       string   `json:"name,omitempty"`
	Scopes     []string `json:"scopes,omitempty"`
	Created    int64    `json:"created,omitempty"`
	Expires    int64    `json:"expires,omitempty"`
	Revoked    int64    `json:"revoked,omitempty"`
	ReplacedBy string   `json:"replaced_by,omitempty"` // the id of the key that a rotation made
	FirstID    string   `json:"first_id,omitempty"`    // the id that limits count a rotated key under
	Origin     string   `json:"origin,omitempty"`      // empty if weir generated the key
}

// The origins of keys that weir did not generate.
const (
	Imported = "import"
	FromFile = "file" // the entry only revokes a key of the file
)

// DecodeKey reads the value of the entry with that id.
func DecodeKey(id, value string) (k Key, err error) {
	if err := json.Unmarshal([]byte(value), &k); err != nil {
		return Key{}, err
	}
	if len(k.Hash) != len(customer.Hash{}) || k.ID() != id {
		return Key{}, fmt.Errorf("the API key's hash does not begin with %.20q", id)
	}
	return k, nil
}

// KeyIn returns a state's key. A damaged entry counts as absent.
func KeyIn(state *control.State, id string) (Key, bool) {
	return keyOf(KeyPrefix+id, state.Get(KeyPrefix+id).Value)
}

func keyOf(entry, value string) (Key, bool) {
	if value == "" {
		return Key{}, false
	}
	k, err := DecodeKey(strings.TrimPrefix(entry, KeyPrefix), value)
	return k, err == nil
}

// Encode returns the entry's value.
func (k Key) Encode() string { return encode(k) }

// ID returns the key's id.
func (k Key) ID() string { return customer.Hash(k.Hash).ID() }

// EndedBy reports whether the key is revoked, or has expired at that time.
func (k Key) EndedBy(now time.Time) bool {
	return k.Revoked != 0 || k.Expires != 0 && k.Expires <= now.Unix()
}

// mayEnd is a quick test of a key's value that is false for most keys that work.
func mayEnd(value string) bool {
	return strings.Contains(value, `"revoked"`) || strings.Contains(value, `"expires"`) || strings.Contains(value, `"replaced_by"`)
}

// Time returns one of a key's times. 0 gives the zero time.
func Time(unix int64) time.Time {
	if unix == 0 {
		return time.Time{}
	}
	return time.Unix(unix, 0).UTC()
}

// Unix is the reverse of Time. It rounds up, so that a key never ends early.
func Unix(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return min(max(t.Add(time.Second-1).Unix(), 1), LastSecond) // the start of 1970 must not mean never
}

// LastSecond ends the year 9999, which is as far as times in JSON go.
const LastSecond = 253402300799

// View returns what the history shows of an entry's value, as JSON. It is empty for what is absent or deleted.
func View(key, value string) string {
	if IsTopUp(key) {
		return topUpView(key, value)
	}
	if name, ok := strings.CutPrefix(key, CustomerPrefix); ok {
		c, _ := DecodeCustomer(value)
		if !c.Exists() {
			return ""
		}
		limits := map[string]customer.Limit{}
		for _, l := range c.Limits {
			path := l.Policy
			for limits[path].Policy != "" {
				path += ".then"
			}
			limits[path] = l
		}
		return encode(struct {
			Name      string                    `json:"name"`
			Plan      string                    `json:"plan,omitempty"`
			Suspended bool                      `json:"suspended,omitempty"`
			Limits    map[string]customer.Limit `json:"limits,omitempty"`
			Next      *customer.Period          `json:"next,omitempty"`
			Details   map[string]string         `json:"details,omitempty"`
		}{Name: name, Plan: c.Plan(), Suspended: c.Suspended, Limits: limits, Next: c.Next, Details: c.Details})
	}
	k, ok := keyOf(key, value)
	if !ok {
		return ""
	}
	return encode(struct {
		Customer   string    `json:"customer"`
		Name       string    `json:"name,omitempty"`
		Scopes     []string  `json:"scopes,omitempty"`
		Expires    time.Time `json:"expires,omitzero"`
		Revoked    time.Time `json:"revoked,omitzero"`
		ReplacedBy string    `json:"replaced_by,omitempty"`
	}{Customer: k.Customer, Name: k.Name, Scopes: k.Scopes, Expires: Time(k.Expires), Revoked: Time(k.Revoked), ReplacedBy: k.ReplacedBy})
}

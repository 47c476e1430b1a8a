package customers

import (
	"fmt"
	"strings"

	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
)

const importAction = "import api-keys"

// report emits an event for each customer and key that a commit changes. They name a key's id, and never its hash.
func (r *Registry) report(c *control.Commit) {
	emit := func(id, eventType, subject string, data events.Data) {
		data["action"] = c.Action
		data["who"] = c.Author
		data["note"] = c.Note
		data["revision"] = c.Revision
		r.from.Emit(event.Event{Type: eventType, Subject: subject, ID: id, Time: c.Time}, data)
	}
	if c.Action == stored.PruneAction {
		return
	}
	var newKeys, newCustomers int // an import reports them as counts
	for i, ch := range c.Changes {
		if !stored.Holds(ch.Key) {
			continue
		}
		if c.Action == control.KeepAction && stored.IsTopUp(ch.Key) { // It was reported when it was made.
			continue
		}
		was := stored.View(ch.Key, ch.Old)
		if c.Action == importAction && was == "" {
			if strings.HasPrefix(ch.Key, stored.KeyPrefix) {
				newKeys++
			} else {
				newCustomers++
			}
			continue
		}
		if was == stored.View(ch.Key, ch.New) {
			continue
		}
		describe := keyEvent
		if strings.HasPrefix(ch.Key, stored.CustomerPrefix) {
			describe = customerEvent
		} else if stored.IsTopUp(ch.Key) {
			describe = topUpEvent
		}
		eventType, subject, data := describe(ch)
		emit(fmt.Sprint(c.ID, "-", i), eventType, subject, data)
	}
	if newKeys+newCustomers > 0 {
		emit(c.ID, event.KeysImported, "import", events.Data{"keys": newKeys, "customers": newCustomers})
	}
}

func customerEvent(ch control.Change) (eventType, name string, data events.Data) {
	name = strings.TrimPrefix(ch.Key, stored.CustomerPrefix)
	was, _ := stored.DecodeCustomer(ch.Old) // a damaged entry was no customer
	now, _ := stored.DecodeCustomer(ch.New)
	data = events.Data{"customer": name, "plan": now.Plan(), "previous_plan": was.Plan(), "suspended": now.Suspended}
	if now.Next != nil {
		data["next"] = now.Next
	}
	switch {
	case !was.Exists():
		return event.CustomerCreated, name, data
	case !now.Exists():
		return event.CustomerDeleted, name, data
	}
	return event.CustomerChanged, name, data
}

func topUpEvent(ch control.Change) (eventType, name string, data events.Data) {
	t, _ := stored.DecodeTopUp(ch.Key, ch.New) // This process has just written it.
	data = events.Data{"customer": t.Customer, "id": t.ID, "policy": t.Policy, "units": t.Units}
	if t.Canceled {
		return event.TopUpCanceled, t.Customer, data
	}
	return event.TopUpCreated, t.Customer, data
}

func keyEvent(ch control.Change) (eventType, name string, data events.Data) {
	id := strings.TrimPrefix(ch.Key, stored.KeyPrefix)
	was, _ := stored.DecodeKey(id, ch.Old) // an absent or damaged entry is the zero key
	now, _ := stored.DecodeKey(id, ch.New)
	name = now.Customer
	eventType = event.KeyChanged
	switch {
	case ch.New == "":
		name = was.Customer
		if was.Origin != stored.FromFile {
			eventType = event.KeyRevoked
		}
	case now.Revoked != 0 && was.Revoked == 0:
		eventType = event.KeyRevoked
	case ch.Old == "":
		eventType = event.KeyCreated
	}
	data = events.Data{"customer": name, "key_id": id}
	if now.Expires != 0 {
		data["expires"] = stored.Time(now.Expires)
	}
	if now.ReplacedBy != "" {
		data["replaced_by"] = now.ReplacedBy
	}
	return eventType, name, data
}

package quota

import (
	"fmt"
	"maps"
	"time"

	"weir/internal/fleet/escrow"
	"weir/limiter"
	"weir/store"
)

// A caller may read the usage out of its own Store, so such a store also gets each quota's counts as plain records. They are never
// loaded, because a sum can't be merged with what other gateways and tables hold. The encoded records restore the counts.

// unitsPolicy returns the policy under which a table's plain records are saved.
func unitsPolicy(table uint64) string { return fmt.Sprintf("weir units %016x", table) }

// SaveUnits says that a table of the node is a quota with that calendar. See [Store] for the records that it gets.
func (k *Keeper) SaveUnits(table uint64, calendar limiter.Calendar) {
	k.ledger.mu.Lock()
	defer k.ledger.mu.Unlock()
	if k.ledger.calendars == nil {
		k.ledger.calendars = map[uint64]limiter.Calendar{}
	}
	k.ledger.calendars[table] = calendar
}

// unitTables returns the calendars of the tables that get plain records. Weir's own file needs none.
func (w *writer) unitTables() map[uint64]limiter.Calendar {
	if _, own := w.store.(*store.Store); own {
		return nil
	}
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	return maps.Clone(w.ledger.calendars)
}

// noteUnits makes the units of the changed counts pending. A key's periods come in ascending order, so its latest one stays.
// Inherited units are left out, because the record of the older version or of the former table still has them.
func (w *writer) noteUnits(changes []escrow.Saved) {
	if len(changes) == 0 {
		return
	}
	calendars := w.unitTables()
	for _, c := range changes {
		calendar, isQuota := calendars[c.Table]
		if !isQuota {
			continue
		}
		table := w.ledger.node.Lookup(c.Table)
		if table == nil {
			continue
		}
		start, _ := calendar.Around(time.Unix(0, int64(c.Until)-1))
		units := table.Uninherited(&escrow.Request{Key: c.Key, Until: c.Until, Now: w.now()})
		w.counts.pending.put(unitsPolicy(c.Table), limiter.Key(c.Key), tally{window: start.Unix(), used: units})
	}
}

// expireUnits deletes the plain records of old periods. It returns the policies that the store must keep.
func (w *writer) expireUnits(now time.Time) (policies []string) {
	for identity := range w.imported.Range { // expireEarlier deletes their old periods
		policies = append(policies, identity.(string))
	}
	for table, calendar := range w.unitTables() {
		policy := unitsPolicy(table)
		policies = append(policies, policy)
		err := w.disk(func() error {
			_, err := w.store.Expire(policy, outdated(calendar, now))
			return err
		})
		if err != nil {
			w.log.Warn("cannot delete old quota periods from disk", "error", err)
		}
	}
	return policies
}

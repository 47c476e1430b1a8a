package events

import (
	"maps"
	"sync"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/usage"
)

// maxEpisodes bounds both memory and the events per quiet period. Further payers share one episode per policy.
const maxEpisodes = 10_000

// episodes knows which policies are refusing which payers. An episode ends after a quiet period without a refusal.
type episodes struct {
	mu   sync.Mutex
	last map[usage.Key]time.Time // of a refusal; the keys have no route
}

// begin returns a key for each episode that these rows begin.
func (ep *episodes) begin(rows []usage.Row, now time.Time, quiet time.Duration) (begun []usage.Key) {
	ep.mu.Lock()
	defer ep.mu.Unlock()
	maps.DeleteFunc(ep.last, func(_ usage.Key, last time.Time) bool { return now.Sub(last) > quiet })
	for _, row := range rows {
		if row.Refused == 0 {
			continue
		}
		row.Payer, _ = row.Payer.CutPlan()
		for policy := range row.Policies() {
			if policy == "" {
				continue
			}
			key := usage.Key{Payer: row.Payer, Policy: policy}
			if ep.last[key].IsZero() && len(ep.last) >= maxEpisodes {
				key.Payer = usage.OverflowPayer(maps.Keys(maps.Collect(key.Payer.All())))
			}
			if ep.last[key].IsZero() {
				begun = append(begun, usage.Key{Payer: key.Payer, Route: row.Route, Policy: policy})
			}
			ep.last[key] = now
		}
	}
	return begun
}

// Counted emits limit.reached for the payers in the meter's fresh record that a policy had not refused for quiet.
func (s *Stream) Counted(record usage.Record, quiet time.Duration) {
	for _, row := range s.episodes.begin(record.Rows, time.Now(), quiet) {
		s.Emit(event.Event{Type: event.LimitReached, Subject: subjectOf(row.Payer)},
			Data{"payer": maps.Collect(row.Payer.All()), "policy": row.Policy, "route": row.Route})
	}
}

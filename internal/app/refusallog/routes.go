package refusallog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/gateway/policy/refusals"
	"weir/internal/admin/api"
	"weir/internal/base/duration"
	"weir/internal/cluster/rpc"
)

const (
	findTimeout     = 20 * time.Second // A full store can take seconds to add up.
	customerTimeout = 2 * time.Second  // The rest of a customer's page must not wait long for a gateway that hangs.
	customerRows    = 10
	episodeMargin   = 12 * 60 // minutes
)

var findMethod = rpc.Method[refusals.Query, found]{Topic: "refusals.find", Request: rpc.Gob[refusals.Query](), Response: rpc.Gob[found]()}

// found is one gateway's reply.
type found struct {
	Answer refusals.Answer
	Notes  []string
}

// Routes implements component.Component.
func (l *Log) Routes() []api.Route {
	return []api.Route{api.Handle(api.ListRefusals, l.list)}
}

func (l *Log) list(call *api.Call, asked api.RefusalsQuery) (list api.Refusals, err error) {
	policies := l.from.Gateway.Snapshot().Policies
	var q refusals.Query
	if asked.Key != "" {
		q = policies.RefusalsOfKey(asked.Key)
	}
	if err := setPeriod(&q, asked, time.Now()); err != nil {
		return list, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	isKnown := true
	if asked.Policy != "" {
		q.Policies, isKnown = policies.NamesOfPolicy(asked.Policy)
	}
	ctx, cancel := context.WithTimeout(call.Context(), findTimeout)
	defer cancel()
	list = l.find(ctx, q, asked.Limit.Int())

	// A deleted policy still has its rows.
	if !isKnown && list.Total+len(list.Others) == 0 {
		return list, fmt.Errorf("%w: there is no policy %.60q; use GET /api/v1/policies to list them", api.ErrInvalid, asked.Policy)
	}
	return list, nil
}

// OfCustomer returns a customer's latest refusals at all gateways.
func (l *Log) OfCustomer(ctx context.Context, name string) api.Refusals {
	q := l.from.Gateway.Snapshot().Policies.RefusalsOfCustomer(name)
	_ = setPeriod(&q, api.RefusalsQuery{}, time.Now()) // The default period is valid.
	ctx, cancel := context.WithTimeout(ctx, customerTimeout)
	defer cancel()
	return l.find(ctx, q, customerRows)
}

func setPeriod(q *refusals.Query, asked api.RefusalsQuery, now time.Time) error {
	oldest := refusals.MinuteOf(now.Add(-refusals.Retention))
	q.From = oldest
	q.To = refusals.MinuteOf(now) + 1 // The clock of another gateway may be ahead.
	switch {
	case asked.At != "" && asked.Since != "":
		return errors.New("use either at or since")
	case asked.Since != "":
		length, err := duration.Parse(asked.Since)
		if err != nil || length <= 0 {
			return fmt.Errorf("since: %.40q is not a valid period: use one such as 2h or 7d", asked.Since)
		}
		q.From = max(oldest, refusals.MinuteOf(now.Add(-length)))
	case asked.At != "":
		at, err := time.Parse(time.RFC3339, asked.At)
		if err != nil {
			return fmt.Errorf("at: %.40q is not a valid time: use one such as 2026-12-24T14:03:00Z", asked.At)
		}
		minute := refusals.MinuteOf(at)
		if minute > q.To {
			return fmt.Errorf("at: %s is in the future: check its time zone", asked.At)
		}
		if minute < oldest {
			return fmt.Errorf("at: refusals are kept for 14 days, and %s is longer ago", asked.At)
		}
		q.From, q.To = minute-1, minute+1
		q.Margin = episodeMargin
	}
	return nil
}

func (l *Log) findHere(ctx context.Context, q refusals.Query) (reply found, err error) {
	l.collect()
	if reply.Answer, err = l.store.Find(ctx, q); err != nil {
		return reply, err
	}
	self := l.process.Conf.Node.Name
	if n := reply.Answer.Unreadable; n > 0 {
		reply.Notes = append(reply.Notes, fmt.Sprintf("%s lacks some refusals, because it could not read %d of its hourly files", self, n))
	}
	if err := l.failure.Load(); err != nil {
		reply.Notes = append(reply.Notes, fmt.Sprintf("%s cannot save its refusals, so it may have only recent ones: %v", self, *err))
	}
	return reply, nil
}

// find asks all gateways, and returns at most limit rows.
func (l *Log) find(ctx context.Context, q refusals.Query, limit int) api.Refusals {
	own := rpc.Reply[found]{Node: l.process.Conf.Node.Name}
	var finding sync.WaitGroup
	finding.Go(func() { own.Value, own.Err = l.findHere(ctx, q) })
	replies := rpc.CallAll(ctx, l.from.Fleet, findMethod, q)
	finding.Wait()

	policies := l.from.Gateway.Snapshot().Policies
	var answers []refusals.Answer
	var notes, included []string
	expected := l.from.Fleet.Departed()
	for _, reply := range append(replies, own) {
		expected = append(expected, reply.Node)
		if reply.Err != nil {
			continue
		}
		policies.UpdateRefusals(reply.Value.Answer.Rows)
		policies.UpdateRefusals(reply.Value.Answer.Rests)
		answers = append(answers, reply.Value.Answer)
		notes = append(notes, reply.Value.Notes...)
		included = append(included, reply.Node)
	}
	all := q.Merge(answers...)
	list := viewOf(&all, limit)
	list.Notes = notes
	if all.IsCut {
		list.Notes = append(list.Notes, "there are too many rows to read them all, so earlier ones are missing: ask for one policy, one time or a shorter period")
	}
	list.Missing = without(append(expected, all.Peers...), append(included, all.Writers...))
	return list
}

// without returns the names that aren't among others, sorted.
func without(names, others []string) []string {
	rest := slices.DeleteFunc(append([]string{}, names...), func(name string) bool { return slices.Contains(others, name) })
	slices.Sort(rest)
	return slices.Compact(rest)
}

func viewOf(a *refusals.Answer, limit int) api.Refusals {
	list := api.Refusals{Rows: []api.Refusal{}, Total: len(a.Rows), Others: []api.OtherRefusals{}}
	for _, r := range a.Rows[:min(len(a.Rows), limit)] {
		row := api.Refusal{
			Key:      r.Key,
			Customer: r.Customer,
			Policy:   r.Policy,
			First:    r.First.Time(),
			Last:     r.Last.Time(),
			Count:    r.Count,
			Mode:     modeOf(&r),
			Reason:   r.Reason,
			Limit:    r.Limit,
			Burst:    r.Burst,
			Window:   r.Window,
			Currency: r.Currency,
			Source:   r.Source,
		}
		if r.Adapted != 0 {
			row.Limit, row.ConfiguredLimit = r.Adapted, r.Limit
		}
		list.Rows = append(list.Rows, row)
	}
	for _, r := range a.Rests {
		rest := api.OtherRefusals{Policy: r.Policy, First: r.First.Time(), Last: r.Last.Time(), Count: r.Count, Mode: modeOf(&r)}
		list.Others = append(list.Others, rest)
	}
	return list
}

func modeOf(r *refusals.Row) string {
	if r.IsShadow {
		return "shadow"
	}
	return "enforce"
}

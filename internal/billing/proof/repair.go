package proof

import (
	"context"
	"maps"
	"slices"
	"time"

	"weir/internal/usage/books"
	"weir/internal/usage/journal"
)

const (
	learnEvery     = time.Hour // the ledger looks for runs that only the store knows
	restartOverlap = time.Hour // a run may go on after its gateway's next one has begun
)

// repairs is the state of Keeper.deliver.
type repairs struct {
	turn     chan struct{} // holds a token during a repair, and guards the rest
	learned  time.Time
	hopeless map[string]books.Numbers // by run: records that a resend did not bring, because the journal's file is damaged
}

// deliver brings the store up to date. It also sends again what the store has lost and the journal still has.
func (k *Keeper) deliver(ctx context.Context) error {
	select {
	case k.repairs.turn <- struct{}{}:
		defer func() { <-k.repairs.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := k.Recorder.Sync(ctx); err != nil {
		return err
	}
	if time.Since(k.repairs.learned) >= learnEvery {
		if err := k.learn(ctx); err != nil {
			return err
		}
		k.repairs.learned = time.Now()
	}
	lost, err := k.resendable(ctx)
	if err != nil || len(lost) == 0 {
		return err
	}
	for name, numbers := range lost {
		k.Log.Warn("the usage store has lost records; sending the lost records again", "run", name, "records", numbers.Size())
		k.Recorder.Resend(name, numbers[0][0])
	}
	if err := k.Recorder.Sync(ctx); err != nil {
		return err
	}
	k.repairs.hopeless = nil
	k.repairs.hopeless, err = k.resendable(ctx)
	return err
}

// resendable returns the records that the store has acknowledged but doesn't have, and that the journal still has, by run.
func (k *Keeper) resendable(ctx context.Context) (map[string]books.Numbers, error) {
	retained := k.Recorder.Retained()
	if len(retained) == 0 {
		return nil, nil
	}
	held, err := k.Held(ctx, slices.Collect(maps.Keys(retained))...)
	if err != nil {
		return nil, err
	}
	lost := map[string]books.Numbers{}
	for name, numbers := range retained {
		missing := books.Numbers{numbers}.Minus(held.Taken(name)).Minus(k.repairs.hopeless[name])
		if len(missing) > 0 {
			lost[name] = missing
		}
	}
	return lost, nil
}

// learn adds the runs that the store has to the ledger, so that their loss is noticed too. These are the runs of older versions,
// and those of a file that came from elsewhere. Their versions are so low that a run's own word replaces them.
func (k *Keeper) learn(ctx context.Context) error {
	held, err := k.Held(ctx)
	if err != nil {
		return err
	}
	self := k.own.entry().Run
	learned := entries{}
	next := map[string]time.Time{} // by gateway: when the following run began
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(held))) {
		j := held[name]
		if len(j.Taken) == 0 {
			continue // Its import has not finished.
		}
		last := self.Seen
		if began, ok := next[j.Gateway]; ok {
			last = earliest(last, began.Add(restartOverlap))
		}
		next[j.Gateway] = journal.Began(name)
		if name == k.name {
			continue
		}
		r := &run{
			Gateway: j.Gateway,
			Dir:     self.Dir,
			Shared:  self.Shared,
			Began:   journal.Began(name),
			Seen:    self.Seen,
			Ended:   true,
			Learned: true,
			Records: held.Taken(name).Last(),
			Last:    last,
		}
		r.First = r.Began
		r.Delivered = r.Records
		learned[name] = entry{Version: int64(r.Records) + 1, Run: r}
	}
	k.ledger.merge(learned)
	return nil
}

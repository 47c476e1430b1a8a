package penalties

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/backoff"
	"weir/limiter/penalty"
	"weir/limiter/strict"
)

// collection names the penalties in Redis.
const collection = "penalties"

// redisLink keeps the penalties of strict policies equal to those in Redis. It belongs to one goroutine at a time.
type redisLink struct {
	table   *penalty.Table
	current func() policy.PenaltyStore
	log     *slog.Logger

	store   policy.PenaltyStore // The feed and the cursor belong to this store. It is nil after a failure.
	feed    *penalty.Feed
	cursor  int64
	refused bool // The log has said that Redis refuses the penalties.
}

// run writes each change at once, and polls for those of the other gateways, until ctx ends.
func (l *redisLink) run(ctx context.Context) {
	defer l.disconnect()
	poll := time.NewTicker(penalty.PollEvery)
	defer poll.Stop()
	for {
		if !l.sync(ctx) {
			if !backoff.Sleep(ctx, retryAfter) {
				return
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		case <-l.feed.Wake:
		}
	}
}

// sync exchanges the changes with Redis. It is false if that has failed, or if no policy needs it. The next call then exchanges all
// records, because Redis may have lost some.
func (l *redisLink) sync(ctx context.Context) bool {
	store := l.current()
	if store != l.store {
		l.disconnect()
	}
	if store == nil {
		return false
	}
	if l.store == nil {
		l.store = store
		l.feed = l.table.Follow("strict")
	}
	for {
		more, err := l.exchange(ctx)
		if err != nil {
			l.disconnect()
			l.report(ctx, err)
			return false
		}
		if !more {
			l.refused = false
			return true
		}
	}
}

func (l *redisLink) disconnect() {
	if l.store != nil {
		l.feed.Close()
	}
	l.store = nil
	l.cursor = 0
}

// report logs once that Redis is up and refuses the penalties. The store itself reports an outage.
func (l *redisLink) report(ctx context.Context, err error) {
	if !l.refused && ctx.Err() == nil && !errors.Is(err, strict.ErrAway) {
		l.refused = true
		l.log.Warn("penalties cannot be shared through Redis", "error", err)
	}
}

// exchange makes one call, and reports whether there may be more to write or read.
func (l *redisLink) exchange(ctx context.Context) (more bool, err error) {
	changes := l.feed.Next(strict.MaxRecords, now())
	write := make([]strict.Record, len(changes.Records))
	for i := range changes.Records {
		write[i] = encode(&changes.Records[i], changes.Now)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	read, cursor, err := l.store.Exchange(ctx, collection, write, l.cursor)
	if err != nil {
		return false, err
	}
	l.cursor = cursor
	for _, stored := range read {
		var b penalty.Batch
		if json.Unmarshal([]byte(stored.Body), &b) == nil {
			b.Now = b.Now.Add(stored.Age)
			l.table.Merge(b, now())
		}
	}
	return len(write) == strict.MaxRecords || len(read) == strict.MaxRecords, nil
}

// encode returns a penalty as Redis keeps it.
func encode(r *penalty.Record, at penalty.Time) strict.Record {
	body, _ := json.Marshal(penalty.Batch{Now: at, Records: []penalty.Record{*r}}) // Numbers and strings always encode.
	return strict.Record{
		ID:      fmt.Sprintf("%016x%016x %t %s", r.Key.Hi, r.Key.Lo, r.Shadow, r.Policy),
		Version: int64(r.Version),
		Keep:    r.Forget.Sub(at),
		Body:    string(body),
	}
}

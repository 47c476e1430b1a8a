package strict

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// MaxRecords is how many records one Exchange may write, and how many it returns at most.
const MaxRecords = 200

//go:embed records.lua
var recordsScript string

var recordsSHA = redis.NewScript(recordsScript).Hash()

// Record is a small value that the gateways share through Redis. Of the records with one ID, the highest Version stays.
type Record struct {
	ID      string        // It must not begin with #. Exchange does not return it.
	Version int64         // It is from 0 to 2^53. Exchange does not return it.
	Keep    time.Duration // Redis deletes the record after this time. Exchange does not return it.
	Body    string
	Age     time.Duration // Exchange sets this to the time since the record was written.
}

// Exchange writes records to the named collection, and returns those that any gateway has written since cursor, with the next cursor.
// Start with the cursor 0. After an error, the records may have been written or not. The error is ErrAway unless Redis is up
// and refuses the call.
func (s *Store) Exchange(ctx context.Context, name string, write []Record, cursor int64) ([]Record, int64, error) {
	v := s.view.Load()
	if v == nil {
		return nil, cursor, errNoServer
	}
	key := s.config.Prefix + ":{" + name + "}"
	n := s.nodeOf(v, key)
	if n == nil || n.down.Load() {
		return nil, cursor, errOpen
	}
	args := []any{"evalsha", recordsSHA, 3, key + ":records", key + ":changes", key + ":expiries", cursor, MaxRecords}
	for _, r := range write {
		args = append(args, r.ID, r.Version, r.Keep.Microseconds(), r.Body)
	}
	reply, err := n.client.Do(ctx, args...).StringSlice()
	if isNoScript(err) {
		if err = n.client.ScriptLoad(ctx, recordsScript).Err(); err == nil {
			reply, err = n.client.Do(ctx, args...).StringSlice()
		}
	}
	addr, ask, isElsewhere := redirect(err, n.addr)
	switch {
	case err == nil:
		return parseRecords(reply, cursor)
	case isElsewhere:
		s.moved(addr, !ask)
	case judge(err) == fine:
		return nil, cursor, fmt.Errorf("the server returned %w", err)
	}
	return nil, cursor, answered(err)
}

var errRecords = errors.New("the reply of Redis is not a list of records")

// parseRecords reads the reply of records.lua.
func parseRecords(reply []string, cursor int64) (records []Record, next int64, err error) {
	if len(reply)%2 != 1 {
		return nil, cursor, errRecords
	}
	now, err := strconv.ParseInt(reply[0], 10, 64)
	if err != nil {
		return nil, cursor, errRecords
	}
	next = cursor
	for i := 1; i < len(reply); i += 2 {
		if next, err = strconv.ParseInt(reply[i], 10, 64); err != nil {
			return nil, cursor, errRecords
		}
		_, rest, _ := strings.Cut(reply[i+1], " ")
		at, body, _ := strings.Cut(rest, " ")

		// An eviction may have removed the record and left its place among the changes.
		if written, err := strconv.ParseInt(at, 10, 64); err == nil {
			records = append(records, Record{Body: body, Age: time.Duration(now-written) * time.Microsecond})
		}
	}
	return records, next, nil
}

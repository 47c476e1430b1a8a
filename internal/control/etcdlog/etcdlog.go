// Package etcdlog keeps the control log in etcd 3.4 or later. It uses etcd's JSON API, because the official client would add gRPC to the binary.
//
// Record n is the key /weir/NAME/log/n, with n in 20 digits. The key /weir/NAME/last holds the highest n, and changes in the same
// transaction. Nothing depends on etcd's own history, so it may be compacted at any time.
//
// Every call first reads the last key. That finds a member that has a majority, and renews the token, before a write is sent.
package etcdlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"

	"weir/internal/control"
	"weir/internal/remote/failover"
)

// Options configures a Log.
type Options struct {
	Endpoints          []string // client URLs of one cluster
	Name               string   // of the fleet
	Username, Password string
	CA, Cert, Key      string       // PEM files, which new connections follow
	ServerName         string       // verified in the certificates; empty is each endpoint's host
	Log                *slog.Logger // receives changes of the files; may be nil
}

// Log is a [control.Log].
type Log struct {
	*client
	records   string // prefix of the records' keys
	lastKey   []byte
	preferred atomic.Int64 // the endpoint that answered last
	pageSize  atomic.Int64 // etcd limits a range by count, not by bytes, so this follows the size of the records
}

const minPage, maxPage = 2, 64

// New returns the log of a fleet. It does not use the network.
func New(o Options) (*Log, error) {
	c, err := newClient(o)
	if err != nil {
		return nil, err
	}
	return &Log{client: c, records: "/weir/" + o.Name + "/log/", lastKey: []byte("/weir/" + o.Name + "/last")}, nil
}

func (l *Log) key(n uint64) []byte { return fmt.Appendf(nil, "%s%020d", l.records, n) }

// head is the end of the log, as one member has just reported it.
type head struct {
	endpoint string
	last     uint64
	value    []byte // of the last key
	revision int64  // of etcd
}

func (l *Log) head(ctx context.Context) (head, error) {
	first, n := int(l.preferred.Load()), len(l.options.Endpoints)
	replies := make([]reply, n+1) // the first endpoint gets a second attempt, on a new connection
	winner, err := failover.First(ctx, len(replies), func(ctx context.Context, i int) (err error) {
		if i > 0 {
			l.transport.CloseIdleConnections()
		}
		replies[i], err = l.get(ctx, l.options.Endpoints[(first+i)%n], l.lastKey)
		return err
	})
	if err != nil {
		return head{}, fmt.Errorf("%w: %w", control.ErrAway, err)
	}
	l.preferred.Store(int64((first + winner) % n))
	h := head{endpoint: l.options.Endpoints[(first+winner)%n], revision: replies[winner].Header.Revision}
	for _, kv := range replies[winner].KVs {
		h.value = kv.Value
		if h.last, err = strconv.ParseUint(string(kv.Value), 10, 63); err != nil {
			return h, fmt.Errorf("%w: the etcd key %s does not contain a number: delete it, or choose another control.name", control.ErrAway, l.lastKey)
		}
	}
	return h, nil
}

// Append implements [control.Log].
func (l *Log) Append(ctx context.Context, n uint64, data []byte) error {
	h, err := l.head(ctx)
	if err != nil {
		return err
	}
	if n != h.last+1 {
		return control.ErrBehind
	}
	unchanged := object{"key": l.lastKey, "target": "VALUE", "value": h.value}
	if h.value == nil {
		unchanged = object{"key": l.lastKey, "target": "VERSION", "version": 0}
	}
	r, err := l.call(ctx, h.endpoint, "kv/txn", object{"compare": []object{unchanged}, "success": []object{
		{"request_put": object{"key": l.key(n), "value": data}},
		{"request_put": object{"key": l.lastKey, "value": strconv.AppendUint(nil, n, 10)}},
	}})
	if err == nil && !r.Succeeded {
		return control.ErrBehind
	}
	if e, ok := errors.AsType[*refusal](err); ok && e.final() {
		// etcd may apply the write that fills it, and still answer that it has no space.
		if now, readErr := l.head(ctx); readErr == nil && now.last < n {
			return fmt.Errorf("%w: %w", control.ErrRefused, err)
		}
	}
	return err
}

// Read implements [control.Log]. It uses no transaction, because a full etcd refuses even those that only read.
func (l *Log) Read(ctx context.Context, from uint64) (control.Page, error) {
	for retried := false; ; retried = true { // a compaction or a member's failure may fall between the two calls
		h, err := l.head(ctx)
		if err != nil || max(from, 1) > h.last {
			return control.Page{Last: h.last}, err
		}
		if page, err := l.page(ctx, h, from); err == nil || retried {
			return page, err
		}
	}
}

func (l *Log) page(ctx context.Context, h head, from uint64) (control.Page, error) {
	limit := max(minPage, l.pageSize.Swap(0)) // after a failure, the next page is small
	r, err := l.call(ctx, h.endpoint, "kv/range", object{"key": l.key(from), "range_end": l.key(h.last + 1), "revision": h.revision, "limit": limit})
	if err != nil {
		return control.Page{}, err
	}
	page, largest := control.Page{Last: h.last}, 1
	for _, kv := range r.KVs {
		n, err := strconv.ParseUint(strings.TrimPrefix(string(kv.Key), l.records), 10, 64)
		if err != nil {
			return control.Page{}, fmt.Errorf("the etcd key %q is not a weir record: delete it", kv.Key)
		}
		page.Records, largest = append(page.Records, control.Record{N: n, Data: kv.Value}), max(largest, len(kv.Value))
	}
	l.pageSize.Store(int64(min(maxPage, control.MaxRecord/largest)))
	return page, nil
}

// Wait implements [control.Log].
func (l *Log) Wait(ctx context.Context, after uint64) {
	if h, err := l.head(ctx); err != nil || h.last == after && !l.watch(ctx, h) {
		failover.Pause(ctx) // where watches fail, the caller polls
	}
}

// watch reports whether the last key changed after h.
func (l *Log) watch(ctx context.Context, h head) bool {
	body, err := l.post(ctx, h.endpoint, "watch", object{"create_request": object{"key": l.lastKey, "start_revision": h.revision + 1}})
	if err != nil {
		return false
	}
	defer body.Close()
	for stream := json.NewDecoder(body); ; {
		var message struct {
			Result struct {
				Created, Canceled bool
				Events            []struct{}
			}
		}
		if stream.Decode(&message) != nil || !message.Result.Created || message.Result.Canceled {
			return len(message.Result.Events) > 0
		}
	}
}

// Trim implements [control.Log].
func (l *Log) Trim(ctx context.Context, below uint64) error {
	h, err := l.head(ctx)
	if err == nil {
		_, err = l.call(ctx, h.endpoint, "kv/deleterange", object{"key": []byte(l.records), "range_end": l.key(below)})
	}
	return err
}

// Close implements [control.Log].
func (l *Log) Close() error {
	l.transport.CloseIdleConnections()
	return nil
}

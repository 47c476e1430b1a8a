// Package conform is the test that every backend of package control must pass.
package conform

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"sync"
	"testing"
	"time"

	"weir/internal/control"
)

// Run tests an empty log. Each call of open returns another gateway's handle on it, which the caller closes after the test.
// Each disturbance, such as killing connections or changing the leader, runs twice while three gateways write and trim.
func Run(t *testing.T, open func() control.Log, disturbances ...func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	logs := []control.Log{open(), open(), open()}
	checkCalls(ctx, t, logs[0], logs[1])
	checkStores(ctx, t, logs, disturbances)
}

// checkCalls tests each promise of control.Log, writing at a and reading at b.
func checkCalls(ctx context.Context, t *testing.T, a, b control.Log) {
	write := func(l control.Log, n uint64, data []byte, want error) {
		t.Helper()
		if err := l.Append(ctx, n, data); !errors.Is(err, want) {
			t.Fatalf("Append(%d) = %v, want %v", n, err, want)
		}
	}
	read := func(from, first, last uint64) []control.Record {
		t.Helper()
		page, err := b.Read(ctx, from)
		if err != nil || page.Last != last || len(page.Records) > control.PageRecords || (len(page.Records) == 0) != (first == 0) {
			t.Fatalf("Read(%d) = %d records, last %d, %v; want first %d, last %d", from, len(page.Records), page.Last, err, first, last)
		}
		for i, r := range page.Records {
			if r.N != first+uint64(i) {
				t.Fatalf("Read(%d): record %d has number %d", from, i, r.N)
			}
		}
		return page.Records
	}
	small, large := []byte("x"), make([]byte, control.MaxRecord)
	rand.Read(large) //nolint:errcheck // it never fails

	read(0, 0, 0)
	write(a, 2, small, control.ErrBehind)
	write(a, 1, large, nil)
	write(b, 1, small, control.ErrBehind)
	write(b, 3, small, control.ErrBehind)
	write(b, 2, large, nil)
	if got := read(0, 1, 2); len(got) != 2 || !bytes.Equal(got[0].Data, large) {
		t.Fatal("two records of the largest size did not come back in one page")
	}
	read(9, 0, 2)

	// Wait ends with its context, with a record that is there, and with one that comes.
	short, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	b.Wait(short, 2)
	stop()
	b.Wait(ctx, 1)
	var waiting sync.WaitGroup
	waiting.Go(func() { b.Wait(ctx, 2) })
	write(a, 3, small, nil)
	waiting.Wait()

	// A read sees the write before it, and pages are bounded.
	const end = control.PageRecords + 10
	for n := uint64(4); n <= end; n++ {
		write(a, n, small, nil)
		read(n, n, n)
	}
	read(3, 3, end)

	// Trimmed numbers stay taken.
	if err := a.Trim(ctx, end); err != nil {
		t.Fatal(err)
	}
	read(0, end, end)
	write(b, 1, small, control.ErrBehind)
	write(b, end-1, small, control.ErrBehind)
}

// borrowed is a Log that its Store does not close.
type borrowed struct{ control.Log }

func (borrowed) Close() error { return nil }

// checkStores has gateways count together. Each change also leaves a key of its own, so none can be lost, repeated or invented.
func checkStores(ctx context.Context, t *testing.T, logs []control.Log, disturbances []func()) {
	var stores []*control.Store
	for _, l := range append(logs, logs[0]) { // the last store reads only at the end
		s := control.Open(control.Options{Shared: borrowed{l}, History: 20, Log: slog.New(slog.DiscardHandler)})
		defer s.Close()
		stores = append(stores, s)
	}
	if _, err := stores[0].Restore(ctx, control.Commit{}, stores[0].State().Backup()); err != nil {
		t.Fatalf("restore over foreign records: %v", err)
	}

	var results sync.Map // key → error
	var writers sync.WaitGroup
	disturbed, calm := context.WithCancel(ctx)
	defer writers.Wait()
	defer calm()
	committed := make(chan struct{})
	for w, s := range stores[:len(logs)] {
		s.Start()
		writers.Go(func() {
			for i, done := 0, 0; ctx.Err() == nil && !t.Failed() && (done < 20 || disturbed.Err() == nil); i++ {
				key := fmt.Sprintf("mark/%d.%d", w, i)
				_, err := s.Change(ctx, control.Commit{}, func(state *control.State) (map[string]string, error) {
					n, _ := strconv.Atoi(state.Get("count").Value)
					return map[string]string{"count": strconv.Itoa(n + 1), key: "x"}, nil
				})
				if results.Store(key, err); err == nil {
					done++
					select {
					case committed <- struct{}{}:
					default:
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	for i := range 2 * len(disturbances) {
		select {
		case <-committed:
			disturbances[i/2]()
		case <-ctx.Done():
			t.Fatal("no change was committed after a disturbance")
		}
	}
	calm()
	writers.Wait()

	var state *control.State
	for i, s := range stores {
		got, err := s.Sync(ctx)
		for ; errors.Is(err, control.ErrAway) && ctx.Err() == nil; got, err = s.Sync(ctx) {
			time.Sleep(50 * time.Millisecond)
		}
		if err != nil {
			t.Fatalf("gateway %d: %v", i, err)
		}
		if state != nil && !reflect.DeepEqual(values(state), values(got)) {
			t.Fatalf("gateway %d disagrees: revision %d, not %d", i, got.Revision, state.Revision)
		}
		state = got
	}
	for key, result := range results.Range {
		err, _ := result.(error)
		present := state.Get(key.(string)).Value != ""
		if ok := err == nil && present || errors.Is(err, control.ErrAway) && !present || errors.Is(err, control.ErrUncertain); !ok {
			t.Errorf("%s: present is %v after the result %v", key, present, err)
		}
	}
	if count, marks := state.Get("count").Value, len(values(state))-1; count != strconv.Itoa(marks) {
		t.Errorf("the count is %s after %d changes", count, marks)
	}
	if state.Trimmed.IsZero() {
		t.Error("the log was never trimmed")
	}
}

func values(s *control.State) map[string]string {
	all := map[string]string{}
	for e := range s.Entries("") {
		all[e.Key] = e.Value
	}
	return all
}

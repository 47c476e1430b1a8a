package recorder

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/journal"
)

// fakeSink remembers what it is handed, also when it fails.
type fakeSink struct {
	usage.Books
	down         atomic.Bool
	takes, folds atomic.Int64
	mu           sync.Mutex
	got          []usage.Record
}

func (s *fakeSink) Take(_ context.Context, records []usage.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takes.Add(1)
	for _, r := range records {
		r.Rows = slices.Clone(r.Rows)
		s.got = append(s.got, r)
	}
	if s.down.Load() {
		return errors.New("down")
	}
	return nil
}

func (s *fakeSink) Fold(context.Context, time.Time) error { s.folds.Add(1); return nil }
func (s *fakeSink) Close() error                          { return nil }

// expect compares the requests of each minute. A record that comes again must be the same, and counts once.
func (s *fakeSink) expect(t *testing.T, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, minutes := map[string]usage.Record{}, map[int]int64{}
	for _, r := range s.got {
		id := fmt.Sprint(r.Journal, "/", r.Number)
		if before, again := seen[id]; !again {
			seen[id] = r
			minutes[r.Minute.Minute()] += r.Rows[0].Requests
		} else if !reflect.DeepEqual(before, r) {
			t.Errorf("%+v came again as %+v", before, r)
		}
	}
	if got := fmt.Sprint(minutes); got != "map["+want+"]" {
		t.Errorf("got %s, want %s", got, want)
	}
}

func start(dir string, books, minutes *fakeSink) *Recorder {
	r := New(Options{Gateway: "gw", Meter: usage.NewMeter(), Journal: journal.Options{Dir: dir, MaxBytes: 16 << 10, Retain: time.Minute, Log: slog.New(slog.DiscardHandler)},
		OpenBooks: func() (usage.Books, error) { return books, nil }, HasBooks: func() bool { return true }})
	r.options.Meter.SetPayers(300)
	r.Minutes("minutes", func(ctx context.Context, m usage.Record) error { return minutes.Take(ctx, []usage.Record{m}) })
	r.Start()
	time.Sleep(flushEvery / 2)
	return r
}

var seed, byTenant = maphash.MakeSeed(), usage.NewScheme([]string{"tenant"}, nil, "")

func (r *Recorder) count(tenant string) {
	id := usage.ID{Payer: usage.PayerID{Lo: maphash.String(seed, tenant)}}
	payer := func() usage.Payer { return usage.Payer("tenant=" + tenant) }
	r.options.Meter.BeginWithPlan(id, &usage.Counts{Requests: 1}, byTenant, payer, usage.Plan{}, "api", nil)
}

// traffic counts a request each second.
func (r *Recorder) traffic(seconds int) {
	for range seconds {
		r.count("acme")
		time.Sleep(time.Second)
	}
}

func TestSinksAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var books, minutes, hook fakeSink
		books.down.Store(true)
		r := start("", &books, &minutes)
		r.OnFlush(func(record usage.Record) { hook.takes.Add(record.Rows[0].Requests) })
		r.traffic(70)
		minutes.expect(t, "0:60")
		if s := r.BooksStats(); s.Pending != 70 || s.Error != "down" || s.Lag < time.Minute || books.takes.Load() > 15 || r.Sync(t.Context()) == nil {
			t.Errorf("%+v after %d attempts", s, books.takes.Load())
		}
		books.down.Store(false)
		time.Sleep(lastRetry)
		books.expect(t, "0:60 1:10")
		r.count("acme")
		if err := r.Close(time.Second); err != nil || hook.takes.Load() != 71 {
			t.Errorf("%v; the hook saw %d requests", err, hook.takes.Load())
		}
		books.expect(t, "0:60 1:11")
		minutes.expect(t, "0:60 1:11")
	})
}

func TestLagBeginsWhenTheMinuteEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var minutes fakeSink
		r := start("", new(fakeSink), &minutes)
		defer r.Close(time.Second)
		for _, c := range []struct {
			down bool
			want string
		}{{false, "0 0s"}, {true, "60 40.25s"}, {true, "120 1m30.25s"}, {false, "0 0s"}} {
			minutes.down.Store(c.down)
			r.traffic(50)
			if s := r.Sinks()[1]; fmt.Sprint(s.Pending, s.Lag) != c.want {
				t.Errorf("got %+v, want %s", s, c.want)
			}
		}
	})
}

func TestCopiedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var books, minutes fakeSink
		minutes.down.Store(true)
		dir, copied := t.TempDir(), t.TempDir()
		r := start(dir, &books, &minutes)
		r.traffic(3)
		if err := errors.Join(os.CopyFS(copied, os.DirFS(dir)), r.Close(time.Second)); err != nil {
			t.Fatal(err)
		}
		minutes.down.Store(false)
		for _, dir := range []string{dir, copied} {
			r = start(dir, &books, &minutes)
			r.traffic(2)
			r.Close(time.Second)
		}
		books.expect(t, "0:7")
		minutes.expect(t, "0:7")
	})
}

func TestSyncAndResend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var books fakeSink
		r := start("", &books, new(fakeSink))
		defer r.Close(time.Second)
		for _, want := range []string{"0:1", "0:2"} {
			r.count("acme")
			r.Sync(t.Context())
			books.expect(t, want)
			books.got = nil // the database fails over to a replica that lags
			r.Resend(r.journal.Series(), 1)
		}
	})
}

func TestIdleOnlyFolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		books, dir := new(fakeSink), t.TempDir()
		r := start(dir, books, books)
		defer r.Close(time.Second)
		time.Sleep(foldEvery)
		if files, _ := os.ReadDir(dir); len(files) > 0 || books.takes.Load() > 0 || books.folds.Load() != 2 {
			t.Errorf("files %v, %d takes, %d folds", files, books.takes.Load(), books.folds.Load())
		}
	})
}

func TestWarningsAndASinkThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start("", new(fakeSink), new(fakeSink))
		r.Minutes("hangs", func(context.Context, usage.Record) error { <-t.Context().Done(); return nil })
		for i := range 302 {
			r.count(strconv.Itoa(i))
		}
		time.Sleep(2 * time.Minute)
		if got := strings.Join(append(r.JournalWarnings(), r.OverflowWarnings()...), "\n"); !strings.Contains(got, "% full") || !strings.Contains(got, "counted 2 requests as weir:overflow") {
			t.Errorf("warnings: %s", got)
		}
		began := time.Now()
		if err := r.Close(time.Second); err == nil || time.Since(began) > time.Second {
			t.Errorf("Close returned %v after %v", err, time.Since(began))
		}
	})
}

func TestStoredJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		books, minutes, dir := new(fakeSink), new(fakeSink), t.TempDir()
		if err := errors.Join(os.CopyFS(dir, os.DirFS("testdata/v1")), start(dir, books, minutes).Close(time.Second)); err != nil {
			t.Fatal(err)
		}
		const want = "[{gw 20261201T120000-AAAAAAAAAAAAAAAA 1 2026-12-01 12:00:00 +0000 UTC [{{tenant=acme api } {1 2 3 4 5 6 7ns}} {{tenant=acme api p} {1 2 3 300 5 6 7ns}}]}]"
		if got := fmt.Sprint(books.got); got != want || len(minutes.got) > 0 {
			t.Errorf("the books got %s, and the sink that had acknowledged it %v", got, minutes.got)
		}
	})
}

// A gateway left each directory behind when it was killed, after two admitted requests and a refused one.
func TestStoredJournalsOfLaterFormats(t *testing.T) {
	for _, stored := range []string{"testdata/v2", "testdata/v3"} {
		synctest.Test(t, func(t *testing.T) {
			books, dir, sums, got := new(fakeSink), t.TempDir(), usage.Tally{}, ""
			if err := errors.Join(os.CopyFS(dir, os.DirFS(stored)), start(dir, books, new(fakeSink)).Close(time.Second)); err != nil {
				t.Fatal(err)
			}
			for _, r := range books.got {
				sums.Add(r.Rows)
			}
			for _, r := range sums.Rows() {
				got += fmt.Sprintln(r.Key, r.Requests, r.Refused, r.Units)
			}
			if got != "{tenant=acme api } 2 1 6\n{tenant=acme api p} 2 1 6\n{tenant=acme api q} 2 0 2\n" {
				t.Errorf("%s gives\n%s", stored, got)
			}
		})
	}
}

func TestStoredRecordOfFormat2(t *testing.T) {
	const stored = "\x00\x3c\x03gw" + "\x04t=a\x04api\x00\x7f\x01\x02\x03\x04\x05\x06\x07" + "\x00\x00\x03p\x08\xac\x02" + "\x01\x02\x03\x02\x00"
	r, err := acquireDecoder().record(journal.Entry{Data: []byte(stored)})
	if got := fmt.Sprint(r.Rows); err != nil || got != "[{{t=a api } {1 2 3 4 5 6 7ns}} {{t=a api p} {1 2 3 300 5 6 7ns}} {{ p } {1 0 3 300 5 6 7ns}}]" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestStoredRecordOfFormat3(t *testing.T) {
	const stored = "\x00\x00\x3c\x03gw" + "\x04t=a\x04api\x06,p,q\x09\x01\x04" + "\x00\x00\x04r\x08\xac\x02" + "\x04t=b\x00\x02\x00"
	r, err := acquireDecoder().record(journal.Entry{Data: []byte(stored)})
	const want = "[{{t=a api ,p,q} {1 0 0 4 0 0 0s}} {{t=a api r} {1 0 0 300 0 0 0s}} {{t=b api ,p,q} {1 0 0 300 0 0 0s}}]"
	if got := fmt.Sprint(r.Rows); err != nil || got != want {
		t.Errorf("got %s, %v", got, err)
	}
	if got := encode(nil, r); string(got) != stored {
		t.Errorf("it is encoded as %q", got)
	}
}

func TestTruncatedRecord(t *testing.T) {
	whole := encode(nil, usage.Record{Rows: []usage.Row{{Key: usage.Key{Payer: "tenant=acme", Route: "api"}}}})
	for n := len(encode(nil, usage.Record{})) + 1; n < len(whole); n++ {
		if r, err := acquireDecoder().record(journal.Entry{Data: whole[:n]}); err == nil {
			t.Errorf("%d of %d bytes give %+v", n, len(whole), r)
		}
	}
}

package control

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"
)

// backend is a shared log in memory that a test can break, empty or rewind.
type backend struct {
	*File
	away     bool
	onAppend func(write func() error) error
	onRead   func(from uint64)
}

func newBackend() *backend { return &backend{File: OpenFile("")} }

var errLost = errors.New("connection reset")

func (b *backend) Append(ctx context.Context, n uint64, data []byte) error {
	write := func() error { return b.File.Append(ctx, n, data) }
	if hook := b.onAppend; hook != nil {
		b.onAppend = nil
		return hook(write)
	}
	return write()
}

func (b *backend) Read(ctx context.Context, from uint64) (Page, error) {
	if b.away {
		return Page{}, errLost
	}
	if b.onRead != nil {
		b.onRead(from)
	}
	return b.File.Read(ctx, from)
}

func (b *backend) Close() error { return nil }

func (b *backend) rewind(records int) { b.records = b.records[:records:records] }

// open returns a store that reads only when the test asks it to.
func open(shared Log, path string) *Store {
	return Open(Options{Shared: shared, Path: path, History: 4, Log: slog.New(slog.DiscardHandler)})
}

func change(s *Store, values map[string]string) error {
	_, err := s.Change(context.Background(), Commit{Author: "lena"}, func(*State) (map[string]string, error) { return values, nil })
	return err
}

func set(t rapid.TB, s *Store, keys ...string) {
	t.Helper()
	for _, key := range keys {
		wantErr(t, change(s, map[string]string{key: "x"}), nil)
	}
}

func wantErr(t rapid.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("error %v, want %v", got, want)
	}
}

// wantKeys syncs, and checks the result and the keys that s has afterwards.
func wantKeys(t rapid.TB, s *Store, result error, want string) {
	t.Helper()
	_, err := s.Sync(context.Background())
	wantErr(t, err, result)
	wantErr(t, s.Status().Err, result)
	got := ""
	for e := range s.State().Entries("") {
		got += e.Key
	}
	if got != want {
		t.Fatalf("keys %q, want %q", got, want)
	}
}

// TestModel compares gateways that change, lag, trim, restore and lose their disks with a map.
func TestModel(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(t *rapid.T) {
		log, model := newBackend(), map[string]string{}
		stores := []*Store{open(log, ""), open(log, ""), open(log, "")}
		for range 35 {
			i := rapid.IntRange(0, 2).Draw(t, "gateway")
			switch s := stores[i]; rapid.IntRange(0, 9).Draw(t, "step") {
			case 9:
				stores[i] = open(log, "")
			case 8:
				_, err := s.Accept(ctx, Commit{})
				wantErr(t, err, nil)
			case 7, 6:
				wantErr(t, s.trim(ctx), nil)
			default:
				values := rapid.MapOfN(rapid.SampledFrom(strings.Split("abcdefgh", "")), rapid.SampledFrom([]string{"1", "2", ""}), 1, 2).Draw(t, "values")
				wantErr(t, change(s, values), nil)
				maps.Copy(model, values)
			}
			state, err := stores[i].Sync(ctx)
			wantErr(t, err, nil)
			for key, want := range model {
				if got := state.Get(key).Value; got != want {
					t.Fatalf("%s is %q, want %q", key, got, want)
				}
			}
		}
	})
}

func TestFailureDuringWrite(t *testing.T) {
	for name, c := range map[string]struct {
		written, rival, away bool
		want                 error
		keys                 string
	}{
		"reply lost":                {written: true, keys: "ab"},
		"request lost":              {keys: "ab"},
		"reply lost, then a rival":  {written: true, rival: true, keys: "abc"},
		"a rival takes the number":  {rival: true, keys: "abc"},
		"written, store stays away": {written: true, away: true, want: ErrUncertain, keys: "ab"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := newBackend()
				s := open(log, "")
				set(t, s, "a")
				log.onAppend = func(write func() error) error {
					if c.written {
						wantErr(t, write(), nil)
					}
					if c.rival {
						set(t, open(log, ""), "c")
					}
					log.away = c.away
					return errLost
				}
				wantErr(t, change(s, map[string]string{"b": "x"}), c.want)
				log.away = false
				wantKeys(t, s, nil, c.keys)
				if got := len(s.State().History()); got != len(c.keys) {
					t.Errorf("%d commits for the keys %s", got, c.keys)
				}
			})
		})
	}
}

func TestRefusedChangesNeverAppear(t *testing.T) {
	log := newBackend()
	s := open(log, "")
	set(t, s, "a")
	log.away = true
	wantErr(t, change(s, map[string]string{"b": "x"}), ErrAway)
	wantKeys(t, s, ErrAway, "a")
	log.away = false
	noise := make([]byte, MaxRecord)
	rand.Read(noise)
	wantErr(t, change(s, map[string]string{"c": "x", "d": fmt.Sprintf("%x", noise)}), ErrTooLarge)
	wantKeys(t, s, nil, "a")
}

func TestTrimBetweenPages(t *testing.T) {
	log := newBackend()
	writer := open(log, "")
	set(t, writer, "a", "b")
	for i := range 2 * PageRecords {
		wantErr(t, change(writer, map[string]string{"c": fmt.Sprint(i)}), nil)
	}
	log.onRead = func(from uint64) {
		if from == PageRecords+1 { // the reader has seen b, and will not see its deletion
			wantErr(t, change(writer, map[string]string{"b": ""}), nil)
			set(t, writer, "d", "e", "f", "g")
			wantErr(t, writer.trim(t.Context()), nil)
		}
	}
	reader := open(log, "")
	wantKeys(t, reader, nil, "acdefg")
	if status := reader.Status(); status.Records != len(log.records) || status.Records > 6 || reader.State().Get("a").Revision != 1 {
		t.Errorf("%+v with %d records in the log, and %+v", status, len(log.records), reader.State().Get("a"))
	}
}

func TestLaterFormatIsNotGuessed(t *testing.T) {
	log := newBackend()
	s := open(log, "")
	set(t, s, "a")
	wantErr(t, log.Append(t.Context(), 2, []byte(`{"format":2}`)), nil)
	wantKeys(t, s, ErrAway, "a")
}

// BenchmarkChange changes one of a million entries.
func BenchmarkChange(b *testing.B) {
	for _, c := range []struct{ name, path string }{{"memory", ""}, {"file", b.TempDir() + "/control.db"}} {
		b.Run(c.name, func(b *testing.B) {
			s := open(nil, c.path)
			defer s.Close()
			for i := range 100 {
				values := map[string]string{}
				for j := range 10_000 {
					values[fmt.Sprint("policy/", i*10_000+j)] = `{"limit":1}`
				}
				wantErr(b, change(s, values), nil)
			}
			for i := 0; b.Loop(); i++ {
				wantErr(b, change(s, map[string]string{fmt.Sprint("policy/", i*7919%1_000_000): fmt.Sprint(i)}), nil)
			}
		})
	}
}

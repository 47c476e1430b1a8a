package quota

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/store"
)

// mapStore is a caller's own Store. It loads in random order, and Retain deletes at once.
type mapStore struct {
	records map[string]map[[16]byte]store.Record
	err     error
}

func (m *mapStore) Load(policy string, each func(store.Record)) error {
	for _, r := range m.records[policy] {
		each(r)
	}
	return m.err
}

func (m *mapStore) Save(batch []store.Change) error {
	for _, c := range batch {
		if m.records[c.Policy] == nil {
			m.records[c.Policy] = map[[16]byte]store.Record{}
		}
		m.records[c.Policy][c.Key] = c.Record
	}
	return m.err
}

func (m *mapStore) Expire(policy string, before int64) (int, error) {
	maps.DeleteFunc(m.records[policy], func(_ [16]byte, r store.Record) bool { return r.Window < before })
	return 0, m.err
}

func (m *mapStore) Retain(policies []string) error {
	maps.DeleteFunc(m.records, func(p string, _ map[[16]byte]store.Record) bool { return !slices.Contains(policies, p) })
	return m.err
}

func (m *mapStore) Skipped() int64 { return 0 }
func (m *mapStore) Close() error   { return nil }

func TestRecordStore(t *testing.T) {
	const hour = int64(time.Hour)
	disk := &mapStore{records: map[string]map[[16]byte]store.Record{}}
	s := &recordStore{Store: disk}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	save := func(lines string) {
		t.Helper()
		c := store.Count{KeepUntil: 3 * hour, Table: 7, Key: [16]byte{1}, Until: 2 * hour, Lines: []byte(lines)}
		must(s.SaveCounts([]store.Count{c}, map[string][]byte{"note": []byte("text")}))
	}
	expect := func(what string, after int64, want string) {
		t.Helper()
		var got string
		must(s.LoadCounts(after, func(c *store.Count) error {
			if c.Table == 7 && c.Key == [16]byte{1} && c.Until == 2*hour {
				got += string(c.Lines)
			}
			return nil
		}))
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}

	save(strings.Repeat("\xff", 50))
	expect("saved", hour, strings.Repeat("\xff", 50))
	save("short")
	expect("replaced by a shorter one", hour, "short")
	expect("after its period", 2*hour, "")

	must(s.Retain(nil))
	must(s.ExpireCounts(4*hour, 5*hour))
	expect("before the clock is checked", hour, "short")
	must(s.ExpireCounts(0, hour))
	expect("before KeepUntil", hour, "short")
	must(s.ExpireCounts(hour, 4*hour))
	expect("expired", hour, "")

	var note string
	must(s.LoadNote("note", func(b []byte) error {
		note = string(b)
		return nil
	}))
	if note != "text" {
		t.Errorf("the note is %q, want text", note)
	}

	save("torn")
	maps.DeleteFunc(disk.records[countsPolicy], func(key [16]byte, _ store.Record) bool { return key[15] == 3 })
	expect("saved in part", hour, "")
	if s.Skipped() != 1 {
		t.Errorf("%d values are skipped, want 1", s.Skipped())
	}

	disk.err = errors.New("no connection")
	for _, err := range []error{s.SaveCounts(nil, nil), s.LoadCounts(0, nil), s.LoadNote("note", nil)} {
		if !errors.Is(err, disk.err) {
			t.Errorf("got %v, want the store's error", err)
		}
	}
}

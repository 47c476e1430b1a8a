package policy

import (
	"context"
	"encoding/hex"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/gateway/quota"
	"weir/limiter"
	"weir/store"
)

// ownStore has only the methods of the interface, like a caller's own store.
type ownStore struct{ quota.Store }

func TestCountsSurviveInACallersStore(t *testing.T) {
	const yaml = tenants + "policies: [{name: p, algorithm: quota, window: month, limit: 10, dimensions: [tenant]}]"
	dir := t.TempDir()
	for _, want := range []int64{10, 7, 4} {
		g := newRegistry(t, oneRoute)
		mustDo(t, g.Quotas.Open(t.Context(), func() (quota.Store, error) {
			s, err := store.Open(dir)
			return ownStore{s}, err
		}))
		reload(t, g, yaml)
		expect(t, "left after a restart", left(t, g, "p", acmeGold), want)
		spend(g, 3, acmeGold.fields)
		mustDo(t, g.Quotas.Close(t.Context()))
	}
}

// reportingStore is a caller's store that reads the usage out of the records, as a report would.
type reportingStore struct {
	quota.Store
	records   map[[16]byte]store.Record
	dropUnits bool // it holds only what 1fe6e86 saved
}

func (s *reportingStore) Save(batch []store.Change) error {
	if s.dropUnits {
		batch = slices.DeleteFunc(batch, func(c store.Change) bool { return strings.HasPrefix(c.Policy, "weir units") })
	}
	for _, c := range batch {
		s.records[c.Key] = c.Record
	}
	return s.Store.Save(batch)
}

// used returns the units of all keys in the period that begins at start.
func (s *reportingStore) used(start time.Time) (units int64) {
	for _, r := range s.records {
		if r.Window == start.Unix() {
			units += r.Used
		}
	}
	return units
}

func TestACallersStoreGetsUnits(t *testing.T) {
	const yaml = tenants + `policies:
  - {name: p, algorithm: quota, window: month, limit: 10, cost: 2, dimensions: [tenant]}`
	dir := t.TempDir()
	disk := &reportingStore{records: map[[16]byte]store.Record{}}
	month, _ := limiter.Calendar{Period: "month"}.Around(time.Now())
	run := func(wantLeft, wantUsed int64, do func(*Registry)) {
		t.Helper()
		g := newRegistry(t, oneRoute)
		mustDo(t, g.Quotas.Open(t.Context(), func() (_ quota.Store, err error) {
			disk.Store, err = store.Open(dir)
			return disk, err
		}))
		reload(t, g, yaml)
		expect(t, "left after a restart", left(t, g, "p", acmeGold), wantLeft)
		do(g)
		mustDo(t, g.Quotas.Close(t.Context()))
		expect(t, "units in the store", disk.used(month), wantUsed)
	}
	request := func(g *Registry) { spend(g, 1, acmeGold.fields) }
	reset := func(g *Registry) {
		_, err := Reset{Key: "acme"}.Apply(g.current.Load(), nil)
		mustDo(t, err)
	}

	disk.dropUnits = true
	run(10, 0, request)
	disk.dropUnits = false
	run(8, 4, request)
	run(6, 6, request)
	run(4, 0, reset)
	run(10, 2, request)
}

func TestCountsOfFormat1Open(t *testing.T) {
	dir := t.TempDir()
	mustDo(t, os.CopyFS(dir, os.DirFS("testdata/counts-1")))
	read := func(name string) string {
		text, err := os.ReadFile(dir + "/" + name)
		mustDo(t, err)
		return strings.TrimSpace(string(text))
	}
	written, err := strconv.ParseInt(read("written"), 10, 64)
	mustDo(t, err)

	// Set the clock back to the month of the file.
	g := newRegistry(t, oneRoute)
	g.epoch = written * int64(time.Second)
	g.Quotas = quota.New(g.log, g.budget, g.epoch)
	g.Quotas.Keep(g.Counts)
	mustDo(t, g.Quotas.Open(t.Context(), func() (quota.Store, error) { return store.Open(dir) }))
	defer g.Quotas.Close(context.Background())
	reload(t, g, read("policies.yaml"))
	for _, name := range []string{"shared", "own"} {
		expect(t, name, left(t, g, name, acmeGold), 97)
	}
}

// tableStore is a caller's store that has a row for each policy and key, and deletes nothing.
type tableStore map[string]map[[16]byte]store.Record

func (s tableStore) Load(policy string, each func(store.Record)) error {
	for _, r := range s[policy] {
		each(r)
	}
	return nil
}

func (s tableStore) Save(batch []store.Change) error {
	for _, c := range batch {
		if s[c.Policy] == nil {
			s[c.Policy] = map[[16]byte]store.Record{}
		}
		s[c.Policy][c.Key] = c.Record
	}
	return nil
}

func (tableStore) Expire(string, int64) (int, error) { return 0, nil }
func (tableStore) Retain([]string) error             { return nil }
func (tableStore) Skipped() int64                    { return 0 }
func (tableStore) Close() error                      { return nil }

// used returns the units of all rows of the period that begins at start.
func (s tableStore) used(start time.Time) (units int64) {
	for _, rows := range s {
		for _, r := range rows {
			if r.Window == start.Unix() {
				units += r.Used
			}
		}
	}
	return units
}

func TestACallersStoreHasEachUnitOnce(t *testing.T) {
	month, _ := limiter.Calendar{Period: "month"}.Around(time.Now())
	// Release c28d375 saved these policies and keys for the configuration below.
	for _, old := range []struct{ scope, policy, key string }{
		{"local", "653de6e9fa7d2c0edb5c571c2b4c4da06540dd1a86a281a45de7464c42c92074", "c8aa860459ee1bf44ae226ad5005b8c1"},
		{"cluster", "c9ba725cff317aaf40e842702827585a4e4c6f8794891f547491680127df0bd9", "1596878d2ab47d8013b3e2689355c7e2"},
	} {
		t.Run(old.scope, func(t *testing.T) {
			policy, err := hex.DecodeString(old.policy)
			mustDo(t, err)
			key, err := hex.DecodeString(old.key)
			mustDo(t, err)
			record := store.Record{Key: [16]byte(key), Window: month.Unix(), Used: 3}
			disk := tableStore{string(policy): {record.Key: record}}

			// Another cluster name moves the count to another table.
			for run, cluster := range []string{"a", "a", "b", "b"} {
				g := newRegistry(t, oneRoute)
				mustDo(t, g.Quotas.Open(t.Context(), func() (quota.Store, error) { return disk, nil }))
				reload(t, g, tenants+"cluster: {name: "+cluster+"}\npolicies: [{name: p, algorithm: quota, window: month, "+
					"limit: 10, dimensions: [tenant], scope: "+old.scope+"}]")
				spend(g, 1, acmeGold.fields)
				spent := int64(4 + run)
				expect(t, "left", left(t, g, "p", acmeGold), 10-spent)
				mustDo(t, g.Quotas.Close(t.Context()))
				expect(t, "units in the store", disk.used(month), spent)
			}
			expect(t, "the record that a downgrade reads", disk[string(policy)][record.Key], record)
		})
	}
}

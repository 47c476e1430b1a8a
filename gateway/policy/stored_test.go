package policy

import (
	"context"
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/files/store"
	"weir/limiter"
)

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

// oldStore is a store with one record of an older version.
type oldStore struct {
	*store.Store
	policy string
	record store.Record
}

func (s oldStore) Load(policy string, each func(store.Record)) error {
	if policy == s.policy {
		each(s.record)
	}
	return nil
}

func TestRecordOfAnOlderVersionCountsOnce(t *testing.T) {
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
			dir := t.TempDir()
			open := func() (quota.Store, error) {
				s, err := store.Open(dir)
				return oldStore{s, string(policy), record}, err
			}

			// Another cluster name moves the count to another table.
			for run, cluster := range []string{"a", "a", "b", "b"} {
				g := newRegistry(t, oneRoute)
				mustDo(t, g.Quotas.Open(t.Context(), open))
				reload(t, g, tenants+"cluster: {name: "+cluster+"}\npolicies: [{name: p, algorithm: quota, window: month, "+
					"limit: 10, dimensions: [tenant], scope: "+old.scope+"}]")
				spend(g, 1, acmeGold.fields)
				spent := int64(4 + run)
				expect(t, "left", left(t, g, "p", acmeGold), 10-spent)
				mustDo(t, g.Quotas.Close(t.Context()))
			}
		})
	}
}

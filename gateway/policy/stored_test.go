package policy

import (
	"context"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/gateway/quota"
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

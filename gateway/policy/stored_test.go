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

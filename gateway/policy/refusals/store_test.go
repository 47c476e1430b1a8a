package refusals

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var noon = time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC)

// gateway is a store with a clock.
type gateway struct {
	*Store
	t     testing.TB
	name  string
	peers []string
	now   time.Time

	adapted int64
}

func newGateway(t testing.TB, dir string) *gateway {
	return &gateway{Store: NewStore(dir, noon), t: t, name: "a", now: noon}
}

func subject(policy, key string) Subject {
	return Subject{Key: key, Policy: policy, Reason: OverLimit, Source: "policy", Limit: 5, Burst: 5, Window: "1m"}
}

func (g *gateway) refuse(s Subject, n int) {
	for range n {
		if fingerprint := maphash.Comparable(seed, s) + uint64(g.adapted); !g.Repeat(fingerprint) {
			g.Add(fingerprint, s, g.adapted)
		}
	}
	select {
	case <-g.Crowded():
		g.wait(0)
	default:
	}
}

func (g *gateway) wait(d time.Duration) {
	g.now = g.now.Add(d)
	g.Collect(g.now, g.name, g.peers)
}

func (g *gateway) save() {
	g.t.Helper()
	g.wait(0)
	if err := g.Save(); err != nil {
		g.t.Fatal(err)
	}
}

func (g *gateway) restart() {
	g.save()
	g.Store = NewStore(g.dir, g.now)
}

func (g *gateway) find(q Query) Answer {
	g.t.Helper()
	g.wait(0)
	if q.To == 0 {
		q.To = MinuteOf(g.now)
	}
	a, err := g.Find(g.t.Context(), q)
	if err != nil {
		g.t.Fatal(err)
	}
	return a
}

func expectRows(t *testing.T, what string, rows []Row, want ...string) {
	t.Helper()
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprintf("%s %s %s-%s %d", r.Policy, r.Key, r.First.Time().Format("15:04"), r.Last.Time().Format("15:04"), r.Count))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func minute(after int) Minute { return MinuteOf(noon) + Minute(after) }

func TestEpisodesAndTotals(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "ann"), 3)
	g.refuse(subject("p", "bob"), 9)
	g.wait(58 * time.Minute)
	g.refuse(subject("p", "ann"), 1)
	g.restart()
	g.refuse(subject("p", "ann"), 1)
	g.wait(5 * time.Minute)
	g.refuse(subject("p", "ann"), 2)
	g.refuse(subject("q", "192.0.2.1:ann"), 1)
	g.refuse(subject("q", "joann:anna"), 1)

	ann := []string{"ann"}
	expectRows(t, "a key", g.find(Query{Keys: ann}).Rows, "q 192.0.2.1:ann 13:03-13:03 1", "p ann 12:58-13:03 4", "p ann 12:00-12:00 3")
	expectRows(t, "a policy", g.find(Query{Policies: []string{"p"}}).Rows, "p bob 12:00-12:00 9", "p ann 12:00-13:03 7")
	expectRows(t, "a period", g.find(Query{From: minute(30), To: minute(60)}).Rows, "p ann 12:58-12:58 2")
	around := Query{Keys: ann, From: minute(57), To: minute(59), Margin: 600}
	expectRows(t, "a moment", around.Merge(g.find(around)).Rows, "p ann 12:58-13:03 4")
	around.From, around.To = minute(20), minute(22)
	expectRows(t, "a quiet moment", around.Merge(g.find(around)).Rows)
}

func TestEachLimitHasItsRow(t *testing.T) {
	g := newGateway(t, t.TempDir())
	raised, cut := subject("p", "ann"), subject("p", "ann")
	raised.Limit, raised.Source, raised.Customer = 10, "plan", "acme"
	cut.Source = "adaptive"
	g.refuse(subject("p", "ann"), 1)
	g.refuse(raised, 2)
	for _, g.adapted = range []int64{4, 2, 3} {
		g.refuse(cut, 1)
	}
	g.restart()
	at := minute(0)
	want := []Row{{cut, Span{at, at, 3, 2}}, {raised, Span{at, at, 2, 0}}, {subject("p", "ann"), Span{at, at, 1, 0}}}
	if diff := cmp.Diff(want, g.find(Query{}).Rows); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	expectRows(t, "a customer", g.find(Query{Customers: []string{"acme"}}).Rows, "p ann 12:00-12:00 2")

	g.wait(10 * time.Minute)
	g.refuse(cut, 1)
	if got := g.find(Query{Keys: []string{"ann"}}).Rows[0].Adapted; got != 3 {
		t.Errorf("the later episode has the limit %d, want its own of 3", got)
	}
}

func TestMomentJoinsTheEpisodesOfAllGateways(t *testing.T) {
	fleet := []*gateway{newGateway(t, ""), newGateway(t, ""), newGateway(t, "")}
	for i := range 60 {
		fleet[i%3].refuse(subject("p", "ann"), 1)
		for _, g := range fleet {
			g.wait(2 * time.Minute)
			g.save()
		}
	}
	q := Query{Keys: []string{"ann"}, From: minute(62), To: minute(64), Margin: 600}
	expectRows(t, "a moment", q.Merge(fleet[0].find(q), fleet[1].find(q), fleet[2].find(q)).Rows, "p ann 12:00-13:58 60")
}

func TestEpisodesHaveABound(t *testing.T) {
	g := newGateway(t, t.TempDir())
	for range 50 {
		for user := range 500 {
			g.refuse(subject("p", fmt.Sprint("acme:", user)), 1)
		}
		g.wait(6 * time.Minute)
		g.save()
	}
	for _, to := range []Minute{minute(0), minute(294)} {
		q := Query{Keys: []string{"acme"}, From: to, To: to, Margin: 600}
		a := g.find(q)
		if wanted := len(q.Merge(a).Rows); len(a.Rows) != maxRows || !a.IsCut || wanted != 500 {
			t.Errorf("at %v: got %d episodes, %d of them at that time; want %d and 500", to.Time(), len(a.Rows), wanted, maxRows)
		}
	}
}

func TestUnreadableHourIsNotReplaced(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "ann"), 1)
	g.restart()
	path := g.pathOf(minute(0))
	os.Rename(path, path+".away")
	os.Symlink(path, path) // Reading it fails, even for root.
	g.refuse(subject("p", "ann"), 2)
	g.wait(0)
	if g.Save() == nil {
		t.Error("the save has hidden that it can't read the hour")
	}
	os.Rename(path+".away", path)
	g.restart()
	expectRows(t, "after the disk has recovered", g.find(Query{}).Rows, "p ann 12:00-12:00 3")
}

func TestFleetAddsUpLikeOneCounter(t *testing.T) {
	dirs := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		var fleet []*gateway
		for range 2 {
			dir, _ := os.MkdirTemp(dirs, "")
			fleet = append(fleet, newGateway(t, dir))
		}
		minutes := map[Minute]uint64{}
		for range rapid.IntRange(1, 30).Draw(rt, "steps") {
			g := rapid.SampledFrom(fleet).Draw(rt, "gateway")
			n := rapid.IntRange(1, 3).Draw(rt, "refusals")
			g.refuse(subject("p", "ann"), n)
			minutes[MinuteOf(g.now)] += uint64(n)
			if rapid.IntRange(0, 9).Draw(rt, "restart") == 0 {
				g.restart()
			}
			g.wait(time.Duration(rapid.IntRange(-2, 9).Draw(rt, "minutes")) * time.Minute) // A clock can be set back.
		}
		var want []Span
		for _, at := range slices.Sorted(maps.Keys(minutes)) {
			if len(want) == 0 || at-want[0].Last > episodeGap {
				want = slices.Insert(want, 0, Span{First: at})
			}
			want[0].Last = at
			want[0].Count += minutes[at]
		}
		q := Query{Keys: []string{"ann"}, To: minute(1000)}
		var got []Span
		for _, r := range q.Merge(fleet[0].find(q), fleet[1].find(q)).Rows {
			got = append(got, r.Span)
		}
		if !slices.Equal(got, want) {
			rt.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestFloodKeepsRealClients(t *testing.T) {
	madeUp := 1_000_000
	if testing.Short() {
		madeUp = 100_000
	}
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "yesterday"), 1)
	g.wait(24 * time.Hour)
	customer := subject("p", "customer")
	customer.Customer = "acme"
	for i := range madeUp {
		g.refuse(subject("p", strconv.Itoa(i)), 1)
		if i%(madeUp/5) == 7 {
			g.refuse(subject("p", "busy"), 50)
		}
		if i%(madeUp/10) == 7 { // Its row is dropped before its second refusal.
			g.refuse(subject("p", "slow"), 1)
		}
		if i == madeUp/2 {
			g.refuse(subject("other", "once"), 1)
			g.refuse(customer, 1)
		}
		if n := len(g.open[minute(24*60)].orEmpty()); n > 2*hourlyRows {
			t.Fatalf("the hour has %d subjects in memory", n)
		}
	}
	g.restart()

	all := g.find(Query{})
	counts, total := map[string]uint64{}, uint64(0)
	for _, r := range slices.Concat(all.Rows, all.Rests) {
		counts[r.Key] += r.Count
		total += r.Count
	}
	for key, want := range map[string]uint64{"yesterday": 1, "busy": 250, "once": 1, "customer": 1} {
		if counts[key] != want {
			t.Errorf("%s has %d refusals, want %d", key, counts[key], want)
		}
	}
	if counts["slow"] < 6 {
		t.Errorf("the slow client has %d of its 10 refusals, want most", counts["slow"])
	}
	if want := uint64(madeUp + 263); total != want || len(all.Rests) != 1 {
		t.Errorf("got %d refusals with %d rests, want %d with one", total, len(all.Rests), want)
	}
}

func (h *hour) orEmpty() map[identity]*entry {
	if h == nil {
		return nil
	}
	return h.entries
}

func total(a Answer) (sum uint64) {
	for _, r := range slices.Concat(a.Rows, a.Rests) {
		sum += r.Count
	}
	return sum
}

func TestFileHasABound(t *testing.T) {
	g := newGateway(t, t.TempDir())
	for i := range 5000 {
		g.refuse(subject("p", fmt.Sprintf("%0256d", i)), 1)
	}
	g.restart()
	file, err := os.Stat(g.pathOf(minute(0)))
	if err != nil || file.Size() > maxFileBytes+1000 {
		t.Fatalf("the file is %+v: %v", file, err)
	}
	if got := total(g.find(Query{})); got != 5000 {
		t.Errorf("got %d refusals, want 5000", got)
	}
}

func TestBufferHasABoundIfNobodyCollects(t *testing.T) {
	g := newGateway(t, "")
	for i := range 100_000 {
		g.Add(uint64(i), subject("p", strconv.Itoa(i)), 0)
	}
	if n := len(g.shards[0].counters); n > full+1 {
		t.Errorf("a shard has %d counters", n)
	}
	if got := total(g.find(Query{})); got != 100_000 {
		t.Errorf("got %d refusals, want 100000", got)
	}
}

func TestOldHoursExpire(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "old"), 1)
	g.wait(time.Hour)
	g.refuse(subject("p", "new"), 1)
	g.wait(Retention + 59*time.Minute)
	g.save()
	if err := g.Expire(g.now); err != nil {
		t.Fatal(err)
	}
	expectRows(t, "after 14 days", g.find(Query{}).Rows, "p new 13:00-13:00 1")
}

func TestUnwritableDirectory(t *testing.T) {
	blocker := filepath.Join(t.TempDir(), "file")
	os.WriteFile(blocker, nil, 0o600)
	g := newGateway(t, filepath.Join(blocker, "refusals"))
	for range 30 {
		g.refuse(subject("p", "ann"), 1)
		g.wait(time.Hour)
		if g.Save() == nil {
			t.Fatal("saving below a file has succeeded")
		}
	}
	if got := total(g.find(Query{})); got != maxUnsaved {
		t.Errorf("memory has %d hours, want %d", got, maxUnsaved)
	}
	os.Remove(blocker)
	g.restart()
	if got := total(g.find(Query{})); got != maxUnsaved {
		t.Errorf("the repaired directory has %d hours, want %d", got, maxUnsaved)
	}
}

func TestDamagedHourCostsOnlyItself(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "ann"), 1)
	g.wait(time.Hour)
	g.refuse(subject("p", "bob"), 1)
	g.restart()
	os.Truncate(g.pathOf(minute(0)), 40)
	a := g.find(Query{})
	expectRows(t, "beside a damaged file", a.Rows, "p bob 13:00-13:00 1")
	if a.Unreadable != 1 {
		t.Errorf("%d files are unreadable, want 1", a.Unreadable)
	}
}

func TestLossInTheCurrentHourIsReported(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.refuse(subject("p", "ann"), 1)
	g.restart()
	os.Truncate(g.pathOf(minute(0)), 0)
	for range 2 {
		g.refuse(subject("p", "bob"), 1)
		g.restart()
	}
	a := g.find(Query{})
	expectRows(t, "after the damage", a.Rows, "p bob 12:00-12:00 2")
	if a.Unreadable != 1 {
		t.Errorf("%d hours have a loss, want 1", a.Unreadable)
	}
}

func TestQuestionGivesUpOnABusyDisk(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.disk <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := g.Find(ctx, Query{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}

func TestRosterNamesTheGatewaysOfThePeriod(t *testing.T) {
	g := newGateway(t, t.TempDir())
	g.peers = []string{"b"}
	g.wait(time.Hour)
	g.peers = nil
	g.restart()
	g.name, g.peers = "renamed", []string{"c"}
	g.refuse(subject("p", "ann"), 1)
	for from, want := range map[Minute]string{minute(0): "[a renamed] [b c]", minute(60): "[renamed] [c]"} {
		if a := g.find(Query{From: from}); fmt.Sprint(a.Writers, a.Peers) != want {
			t.Errorf("from %v: got %v %v, want %s", from.Time(), a.Writers, a.Peers, want)
		}
	}
}

// The bytes are spelled out, so that a change to the encoder can't hide a change of the format.
func TestFirstFormatStaysReadable(t *testing.T) {
	g := newGateway(t, t.TempDir())
	os.WriteFile(filepath.Join(g.dir, "2027-01-08T11"), withChecksum(firstFormat()), 0o600)
	want := Subject{Key: "k", Customer: "acme", Policy: "p", IsShadow: true, Reason: OverLimit, Source: "adaptive",
		Limit: 9, Burst: 8, Window: "1m", Currency: "EUR"}
	a := g.find(Query{})
	if diff := cmp.Diff([]Row{{want, Span{minute(-57), minute(-1), 6, 7}}}, a.Rows); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	expectRows(t, "the rest", a.Rests, "p  11:03-11:03 2")
}

func firstFormat() []byte {
	text := func(s string) string { return string([]byte{byte(len(s))}) + s }
	return []byte("weir refusals 1\n" + text(`{"writers":["a"],"peers":["b"]}`) +
		"\x00" + text(`{"policy":"p","shadow":true,"reason":"limited","source":"adaptive","limit":9,"burst":8,"window":"1m","currency":"EUR"}`) +
		text("k") + text("acme") + text("\x03\x01\x08\x3b\x05\x07") +
		"\x01" + text(`{"policy":"p","rest":true}`) + text("") + text("") + text("\x03\x02\x00"))
}

func withChecksum(content []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Clip(content), crc32.ChecksumIEEE(content))
}

// FuzzHour checks that any file either fails to decode, or keeps its refusals through another save.
func FuzzHour(f *testing.F) {
	f.Add(firstFormat())
	f.Fuzz(func(t *testing.T, content []byte) {
		g := newGateway(t, "")
		g.unsaved[minute(0)] = withChecksum(content)
		q := Query{To: minute(59)}
		before := g.find(q)
		g.refuse(subject("p", "ann"), 1)
		g.save()
		if got, want := total(g.find(q)), total(before)+1; got != want {
			t.Errorf("got %d refusals, want %d", got, want)
		}
	})
}

// BenchmarkFullStore asks a store whose 14 days are all at their bound.
func BenchmarkFullStore(b *testing.B) {
	g := newGateway(b, b.TempDir())
	for hour := range int(Retention / time.Hour) {
		for i := range 2*hourlyRows - 1 {
			g.refuse(subject("p", fmt.Sprintf("2001:db8:%x:%x::/64", hour, i)), 1)
		}
		g.wait(time.Hour)
		g.save()
	}
	for name, q := range map[string]Query{"one key": {Keys: []string{"2001:db8:5:5::/64", "#0123456789abcdef"}}, "all keys": {}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				g.find(q)
			}
		})
	}
}

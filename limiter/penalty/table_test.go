package penalty

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	start  = TimeOf(time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC))
	logins = &Rule{Names: []string{"logins"}, Scope: "cluster", For: time.Hour, Max: 5 * time.Hour}
	ann    = Offense{Key: Key{Lo: 1}, Name: "ann"}
)

func newTable(bytes int64) *Table {
	t := new(Table)
	t.SetMaxBytes(bytes)
	return t
}

// wait returns how long ann is refused from a time on.
func wait(t *Table, now Time) time.Duration {
	if r, isActive := t.Active(logins, ann.Key, now); isActive {
		return r.RetryAfter(now)
	}
	return 0
}

// send gives one table all records of another. Both gateways read their own clocks.
func send(from *Table, fromClock Time, to *Table, toClock Time) {
	feed := from.Follow("cluster")
	defer feed.Close()
	to.Merge(feed.Next(1000, fromClock), toClock)
}

func TestRepeatsDoubleUntilTheyAreForgotten(t *testing.T) {
	table := newTable(1 << 20)
	for _, step := range []struct{ hour, wait int }{
		{0, 1},
		{1, 2},
		{2, 1}, // An offense during a penalty changes nothing.
		{3, 4},
		{7, 5},
		{16, 5}, // The last penalty ended four hours ago.
		{26, 1}, // It ended five hours ago.
	} {
		now := start.Add(time.Duration(step.hour) * time.Hour)
		table.Impose(logins, ann, now)
		if got := wait(table, now); got != time.Duration(step.wait)*time.Hour {
			t.Errorf("an offense in hour %d is refused for %v, want %dh", step.hour, got, step.wait)
		}
	}
}

func TestRetryWaitsForTheLimitButThePenaltyDoesNot(t *testing.T) {
	table := newTable(1 << 20)
	table.Impose(logins, Offense{Key: ann.Key, Retry: 3 * time.Hour}, start)
	if during, after := wait(table, start.Add(time.Minute)), wait(table, start.Add(time.Hour)); during != 179*time.Minute || after != 0 {
		t.Errorf("the key waits %v during the penalty and %v after it, want 2h59m and 0", during, after)
	}
	if table.Impose(logins, ann, start.Add(2*time.Hour)) || !table.Impose(logins, ann, start.Add(3*time.Hour)) {
		t.Error("a refusal should be a repeat only once the limit has admitted the key again")
	}
}

func TestShadowAndRenamedPolicies(t *testing.T) {
	table := newTable(1 << 20)
	table.Impose(logins, ann, start)
	shadow := *logins
	shadow.Shadow = true
	if _, isActive := table.Active(&shadow, ann.Key, start); isActive {
		t.Error("shadow mode shares the penalties of the enforced policy")
	}
	renamed := *logins
	renamed.Names = []string{"sign-ins", "logins"}
	if _, isActive := table.Active(&renamed, ann.Key, start); !isActive {
		t.Error("a rename has lifted the penalty")
	}
	table.Impose(&renamed, ann, start.Add(time.Hour))
	if r, _ := table.Active(&renamed, ann.Key, start.Add(time.Hour)); r.Strikes != 2 {
		t.Errorf("after a rename, the repeat has %d strikes", r.Strikes)
	}
}

func TestLiftOutlastsAnOldDisk(t *testing.T) {
	table := newTable(1 << 20)
	table.Impose(logins, ann, start)
	disk := table.Select(func(*Record) bool { return true })
	if !table.Lift(logins, ann.Key, start) || table.Lift(logins, ann.Key, start) {
		t.Error("only the first lift should find a penalty")
	}
	table.Restore(disk, start)
	if got := wait(table, start); got != 0 {
		t.Errorf("the old disk has brought back a penalty of %v", got)
	}
	table.Impose(logins, ann, start)
	if r, _ := table.Active(logins, ann.Key, start); r.Strikes != 1 {
		t.Errorf("after a lift, the next penalty has %d strikes", r.Strikes)
	}
}

func TestClocksMayDiffer(t *testing.T) {
	ahead, behind := newTable(1<<20), newTable(1<<20)
	late := start.Add(-5 * time.Second)
	ahead.Impose(logins, ann, start)
	send(ahead, start, behind, late)
	if got := wait(behind, late); got != time.Hour {
		t.Errorf("the slow clock waits %v", got)
	}
	behind.Lift(logins, ann.Key, late)
	send(behind, late, ahead, start)
	if got := wait(ahead, start); got != 0 {
		t.Errorf("the slow clock's lift has left a penalty of %v", got)
	}
}

func TestOneGatewayAnnouncesASharedPenalty(t *testing.T) {
	one, two := newTable(1<<20), newTable(1<<20)
	one.Impose(logins, ann, start)
	two.Impose(logins, ann, start.Add(time.Millisecond))
	send(one, start, two, start)
	send(two, start, one, start)
	if early := append(one.Announce(start), two.Announce(start)...); len(early) > 0 {
		t.Errorf("announced at once: %+v", early)
	}
	later := start.Add(2 * AnnounceAfter)
	if all := slices.Concat(one.Announce(later), two.Announce(later), two.Announce(later)); len(all) != 1 || all[0].Strikes != 1 {
		t.Errorf("announced %+v, want one first penalty", all)
	}
}

func TestFloodLiftsNoPenalty(t *testing.T) {
	const memory = 64 << 10
	table := newTable(memory)
	table.Impose(logins, ann, start)
	brief := &Rule{Names: []string{"flood"}, For: time.Minute, Max: time.Hour}
	flood := func(first uint64, now Time) (imposed int) {
		for i := range uint64(10_000) {
			if table.Impose(brief, Offense{Key: Key{Hi: first + i}, Name: fmt.Sprint("name", i)}, now) {
				imposed++
			}
		}
		return imposed
	}
	imposed := flood(0, start)
	if stats := table.Stats(); stats.Bytes > memory || imposed < 200 || stats.Dropped != uint64(10_000-imposed) {
		t.Errorf("the flood got %d penalties, and left %+v", imposed, stats)
	}
	later := start.Add(2 * time.Minute)
	if flood(1<<32, later) == 0 {
		t.Error("ended penalties have made no room")
	}
	if got := wait(table, later); got != 58*time.Minute {
		t.Errorf("after the flood, the key waits %v", got)
	}
	table.Expire(start.Add(7 * time.Hour))
	if bytes := table.Stats().Bytes; bytes != 0 {
		t.Errorf("%d bytes are left after all is forgotten", bytes)
	}
}

func TestFeedHasOnlyItsScopesAndOwnChanges(t *testing.T) {
	table, peer := newTable(1<<20), newTable(1<<20)
	feed := table.Follow("cluster")
	defer feed.Close()
	peer.Impose(logins, ann, start)
	send(peer, start, table, start)
	table.Impose(&Rule{Names: []string{"own"}, Scope: "local", For: time.Hour, Max: time.Hour}, ann, start)
	for i := range uint64(3) {
		table.Impose(logins, Offense{Key: Key{Hi: 1 + i}}, start)
	}
	var sizes []int
	for len(feed.Wake) > 0 {
		<-feed.Wake
		sizes = append(sizes, len(feed.Next(2, start).Records))
	}
	if !slices.Equal(sizes, []int{2, 1}) {
		t.Errorf("the batches have the sizes %v, want [2 1]", sizes)
	}
}

// Whatever the order of changes and messages, the gateways agree once each has heard the others.
func TestGatewaysConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tables := []*Table{newTable(1 << 20), newTable(1 << 20), newTable(1 << 20)}
		pick := rapid.SampledFrom(tables)
		now := start
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(1, 90).Draw(t, "minutes")) * time.Minute)
			switch table := pick.Draw(t, "gateway"); rapid.IntRange(0, 2).Draw(t, "step") {
			case 0:
				table.Impose(logins, ann, now)
			case 1:
				table.Lift(logins, ann.Key, now)
			default:
				send(table, now, pick.Draw(t, "receiver"), now)
			}
		}
		for _, from := range tables {
			for _, to := range tables {
				send(from, now, to, now)
			}
		}
		for _, table := range tables[1:] {
			if got, want := wait(table, now), wait(tables[0], now); got != want {
				t.Fatalf("one gateway waits %v and another %v", got, want)
			}
		}
	})
}

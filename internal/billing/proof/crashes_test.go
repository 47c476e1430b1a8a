package proof

import (
	"bytes"
	"os"
	"testing"
	"time"
)

const (
	restarted = "(The gateway crashed, and was restarted on its data directory.)"
	silent    = "(The gateway was silent for longer than usage.gone_after.)"
)

func (g *gateway) mark() idleMark { return g.keeper.disk.markOf(g.keeper.name) }

func (g *gateway) acceptCrashes(longest, goneAfter time.Duration) *gateway {
	s := billing
	s.AcceptCrashes = longest
	s.GoneAfter = goneAfter
	g.keeper.Configure(s)
	return g
}

func (f *fleet) needMarks() {
	if birth(f.TempDir()) == 0 || bootID() == "" {
		f.Skip("this system has no boot ID, or keeps no time of creation")
	}
}

func TestOnlyAnIdleKillIsCleared(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for name, c := range map[string]struct {
		before func(*gateway)
		want   string
	}{
		"never served":      {func(*gateway) {}, "0"},
		"idle":              {func(g *gateway) { g.serve("acme", 10) }, "10"},
		"one quick request": {func(g *gateway) { g.meter.Activity.Enter(); g.meter.Activity.Leave() }, "0 a:killed:0"},
		"one long request":  {func(g *gateway) { g.meter.Activity.Enter(); g.serve("acme", 10) }, "10 a:killed:0"},
		"a late restart":    {func(g *gateway) { g.kill(); time.Sleep(markValidFor) }, "0 a:killed:0"},
		"counting is off":   {func(g *gateway) { g.keeper.Configure(Settings{Billed: true, Off: true}) }, "0 a:killed:0"},
		"a reboot": {func(g *gateway) {
			text, err := os.ReadFile(g.mark().path)
			g.must(err)
			g.must(os.WriteFile(g.mark().path, bytes.ReplaceAll(text, []byte(bootID()), []byte("earlier")), 0o600))
		}, "0 a:killed:0"},
		"the mark can't be removed": {func(g *gateway) {
			path := g.mark().path
			g.must(os.Rename(path, path+".away"))
			g.meter.Activity.Enter()
			g.must(os.Rename(path+".away", path))
		}, "0 a:killed:0"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, false, func(f *fleet) {
				f.needMarks()
				g := f.start("a", "")
				time.Sleep(idleAfter / 2) // between two ticks
				c.before(g)
				g.kill()
				for range 2 { // the second start has only the ledger
					g = f.start("a", g.dir)
					g.expect("", c.want)
					g.stop()
				}
			})
		})
	}
}

func TestStopWithAnUncountedRequestIsAGap(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		g.serve("acme", 10)
		g.meter.Activity.Enter()
		g.stop()
		g = f.start("a", g.dir)
		g.expect("", "10 a:killed:0")
		g.stop()
	})
}

func TestLaterRecordOverrulesTheMark(t *testing.T) {
	e := evidence{known: entries{"run": {Run: &run{Records: 4}}, idleKey("run", 3): {EndedBy: time.Now()}}}
	if e.diedIdle("run") {
		t.Error("the run counts as idle")
	}
}

func TestSettingAcceptsOnlyShortCrashes(t *testing.T) {
	for down, want := range map[time.Duration]string{time.Second: "10 " + restarted, time.Hour: "10 a:killed:0"} {
		inFleet(t, true, func(f *fleet) {
			a := f.start("a", "")
			a.meter.Activity.Enter()
			a.serve("acme", 10)
			a.kill()
			time.Sleep(down)
			f.start("a", a.dir).acceptCrashes(time.Minute, 0).expect("", want)
			f.start("b", "").expect("", want) // it lacks the setting
		})
	}
}

func TestSettingAcceptsOnlyTheLastRecords(t *testing.T) {
	for lost, want := range map[uint64]string{1: "10 " + restarted + " " + restarted, 50: "10 a:dropped:7 " + restarted} {
		inFleet(t, false, func(f *fleet) {
			a := f.start("a", "")
			a.meter.Activity.Enter()
			a.serve("acme", 10)
			time.Sleep(idleAfter / 2)
			a.keeper.own.update(func(r *run) {
				r.Records += lost
				r.Requests += 7
			})
			f.must(a.keeper.disk.saveCount(false))
			a.kill()
			f.start("a", a.dir).acceptCrashes(time.Minute, 0).expect("", want)
		})
	}
}

func TestRestoredSnapshotIsNoCrash(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		f.needMarks()
		a := f.start("a", "")
		a.serve("acme", 10)
		a.kill()
		snapshot := f.copyOf(a.dir)
		f.start("a", snapshot).acceptCrashes(time.Hour, 0).expect("", "10 a:killed:0")
	})
}

func TestSilenceIsACrashOnlyAfterGoneAfter(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		f.start("b", "").kill()
		c := f.start("c", "")
		c.serve("acme", 10)
		c.kill()
		time.Sleep(2 * time.Minute)
		a.acceptCrashes(time.Hour, 0).expect("", "0 b:unreached:0 c:unreached:10")
		a.acceptCrashes(time.Hour, time.Hour).expect("", "0 b:unreached:0 c:unreached:10")
		a.keeper.noteIsolation()
		a.acceptCrashes(time.Hour, time.Minute).expect("", "0 b:unreached:0 c:unreached:10")
		time.Sleep(lastWordWithin)
		a.expect("", "0 c:unreached:10 "+silent+" "+silent)
	})
}

func TestAcceptedSilenceDoesNotCoverTheNextOne(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		heartbeat := func() {
			a.keeper.ledger.merge(entries{"run": {Version: time.Now().UnixNano(), Run: &run{Gateway: "b", Seen: time.Now()}}})
			time.Sleep(time.Minute)
		}
		heartbeat()
		a.accept(a.expect("", "0 b:unreached:0"), "gone")
		a.expect("", "0 (gone)")
		heartbeat()
		a.expect("", "0 b:unreached:0")
	})
}

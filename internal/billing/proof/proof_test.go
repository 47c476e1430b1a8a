package proof

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/cluster"
)

const month = 31 * 24 * time.Hour

func inFleet(t *testing.T, clustered bool, test func(*fleet)) {
	synctest.Test(t, func(t *testing.T) { test(newFleet(t, clustered)) })
}

func TestOrderlyRestartsAreComplete(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		dir := f.TempDir()
		for _, name := range []string{"a", "a", "b"} {
			g := f.start(name, dir)
			g.serve("acme", 10)
			g.stop()
		}
		f.start("c", dir).expect("", "30")
	})
}

// Each accident happens to a lone gateway that has served 10 requests before a backup, and 90 in two runs after it.
func TestAccidentsOfTheDisk(t *testing.T) {
	restoreStore := func(f *fleet, backup, dir string) string {
		f.copyFile("usage.db", backup, dir)
		return dir
	}
	emptyStore := func(f *fleet, _, dir string) string {
		f.must(os.Truncate(filepath.Join(dir, "usage.db"), 0))
		return dir
	}
	damageLedger := func(f *fleet, _, dir string) string {
		f.must(os.Truncate(filepath.Join(dir, dirName, ledgerName), 10))
		return dir
	}
	for name, c := range map[string]struct {
		retain   time.Duration
		accident func(f *fleet, backup, dir string) string
		want     string
	}{
		"restored store":                 {0, restoreStore, "11 a:dropped:90"},
		"restored store, with a journal": {time.Hour, restoreStore, "101"},
		"emptied store":                  {0, emptyStore, "1 a:lost:100"},
		"emptied store, with a journal":  {time.Hour, emptyStore, "101"},
		"damaged ledger":                 {0, damageLedger, "101 a:unproven:0"},
		"restored directory":             {time.Hour, func(_ *fleet, backup, _ string) string { return backup }, "11 a:restored:0"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, false, func(f *fleet) {
				f.retain = c.retain
				dir := f.TempDir()
				if strings.Contains(c.want, "restored") && birth(dir) == 0 {
					f.Skip("this file system keeps no time of creation")
				}
				var backup string
				for _, requests := range []int64{10, 40, 50} {
					g := f.start("a", dir)
					g.serve("acme", requests)
					g.stop()
					if backup == "" {
						backup = f.copyOf(dir)
					}
				}
				g := f.start("a", c.accident(f, backup, dir))
				g.serve("acme", 1)
				g.expect("", c.want)
				g.expect("2027-01", "0")
			})
		})
	}
}

func TestRestoredDirectoryOfAClusterOfOne(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		g := f.start("a", "")
		if birth(g.dir) == 0 {
			f.Skip("this file system keeps no time of creation")
		}
		g.serve("acme", 10)
		g.stop()
		f.start("a", f.copyOf(g.dir)).expect("", "10 a:restored:0")
	})
}

func TestOriginalVouchesForItsClone(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		if birth(a.dir) == 0 {
			f.Skip("this file system keeps no time of creation")
		}
		a.serve("acme", 10)
		a.stop()
		b := f.start("b", f.copyOf(a.dir))
		f.start("new", "")
		b.expect("", "10 b:restored:0")
		f.start("a", a.dir)
		b.expect("", "10")
	})
}

func TestSnapshotOfARunningGateway(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		g.serve("acme", 10)
		snapshot := f.copyOf(g.dir)
		g.serve("acme", 90)
		g.stop()
		f.start("a", snapshot).expect("", "10 a:killed:0")
	})
}

func TestEmptyFileOfARun(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		dir := f.TempDir()
		f.must(os.Mkdir(filepath.Join(dir, dirName), 0o700))
		f.must(os.WriteFile(filepath.Join(dir, dirName, "20261205T120000-AAAAAAAAAAAAAAAA.run"), nil, 0o600))
		g := f.start("a", dir)
		g.expect("", "0 a:killed:0")
		g.expect("2026-11", "0")
	})
}

func TestRunThatCannotWriteItsDirectory(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	inFleet(t, false, func(f *fleet) {
		dir := f.TempDir()
		obstacle := filepath.Join(dir, dirName)
		f.must(os.WriteFile(obstacle, nil, 0o600))
		g := f.start("a", dir)
		g.serve("acme", 10)
		if warnings := append(g.keeper.Warnings(), g.keeper.GapWarnings(time.UTC)...); len(warnings) != 1 || g.keeper.End(f.Context()) == nil {
			f.Errorf("warnings: %q", warnings)
		}
		g.end()
		f.must(errors.Join(os.Remove(obstacle), os.Remove(filepath.Join(dir, "usage.db"))))
		f.start("a", dir).expect("", "0 a:lost:10")
	})
}

// On a full disk, the store may take some records of a run whose own files stay empty.
func TestStoreDoesNotVouchForARun(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		g.serve("acme", 10)
		g.stop()
		f.must(os.Remove(filepath.Join(g.dir, dirName, ledgerName)))
		f.must(os.Truncate(g.keeper.disk.file.path, 0))
		f.start("a", g.dir).expect("", "10 a:killed:0")
	})
}

func TestBacklogHidesNoOlderLoss(t *testing.T) {
	november := time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)
	r := &run{Gateway: "a", Records: 9, Delivered: 8, First: november, Last: november.Add(month), Seen: november.Add(month)}
	e := evidence{
		known:    entries{"run": {Run: r}},
		answered: map[string]reply{"a": {Waiting: []string{"run"}}},
		alive:    map[string]bool{"run": true},
	}
	if gaps := e.runGaps(); len(gaps) != 1 || !gaps[0].From.Equal(november) {
		t.Errorf("got %+v", gaps)
	}
}

func TestPeersKnowWhatADirectoryForgot(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		b := f.start("b", "")
		b.serve("acme", 10)
		b.stop()
		backup := f.copyOf(b.dir)
		b = f.start("b", b.dir)
		b.serve("acme", 90)
		b.stop()
		a.expect("", "0 b:unreached:100")
		f.start("b", backup).expect("", "10 b:dropped:90")
	})
}

func TestKilledGatewayTouchesItsOwnTime(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		b := f.start("b", "")
		b.serve("acme", 50)
		b.kill()
		a.stop()
		time.Sleep(month)
		a = f.start("a", a.dir)
		a.expect("", "0")
		a.expect("last", "0 b:unreached:50")
		if gaps := a.keeper.Recent(time.UTC); len(gaps) != 1 || !strings.Contains(gaps[0].String(), "at least 50 requests") {
			f.Errorf("gaps: %v", gaps)
		}
		if warnings := append(a.keeper.Warnings(), a.keeper.GapWarnings(time.UTC)...); len(warnings) != 0 {
			f.Errorf("warnings: %q", warnings)
		}
		a.accept(a.expect("last", "0 b:unreached:50"), "gone")
		f.start("b", "").expect("last", "0 (gone)") // a new gateway with its name
	})
}

func TestCopiedStoreCountsOnce(t *testing.T) {
	for _, whole := range []bool{false, true} {
		inFleet(t, true, func(f *fleet) {
			a := f.start("a", "")
			a.serve("acme", 60)
			clone := f.TempDir()
			f.copyFile("usage.db", a.dir, clone)
			if whole {
				clone = f.copyOf(a.dir)
			}
			a.serve("acme", 30)
			b := f.start("b", clone)
			b.serve("acme", 10)
			a.expect("", "100")
			b.expect("", "100")
			a.stop()
			b.expect("", "70 a:unreached:30")
		})
	}
}

func TestAcceptanceHoldsForTheFleetUntilTheGapGrows(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		a := f.start("a", "")
		b := f.start("b", "")
		b.serve("acme", 50)
		b.stop()
		ids := a.expect("", "0 b:unreached:50")
		if _, err := a.keeper.Accept(f.Context(), append(ids, "typo"), "ann", "no"); !errors.As(err, new(UnknownGapError)) {
			f.Errorf("an unknown ID: %v", err)
		}
		a.accept(ids, "gone")
		c := f.start("c", "")
		a.stop()
		c.expect("", "0 (gone)")
		c.stop()
		c = f.start("c", c.dir)
		c.expect("", "0 (gone)")

		b = f.start("b", b.dir)
		c.expect("", "50")
		b.serve("acme", 1)
		b.stop()
		c.expect("", "0 b:unreached:51")
	})
}

func TestChangedSettings(t *testing.T) {
	for name, c := range map[string]struct {
		settings      Settings
		first, second string // if the settings come first, and if they come between two times of billing
	}{
		"no payers":         {Settings{}, "11", "12 a:payers:10"},
		"another hash":      {Settings{Probe: "tenant=#1"}, "11 a:payers:10", "12 a:payers:10"},
		"another dimension": {Settings{Probe: "plan=probe\ttenant=probe"}, "11", "12"},
	} {
		for before, want := range []string{c.first, c.second} {
			t.Run(fmt.Sprint(name, before), func(t *testing.T) {
				inFleet(t, false, func(f *fleet) {
					g := f.start("a", "")
					for range before {
						g.serve("acme", 1)
					}
					g.keeper.Configure(c.settings)
					g.serve("acme", 10)
					g.keeper.Configure(billing)
					g.serve("acme", 1)
					g.expect("", want)
				})
			})
		}
	}
}

func TestCountingOffForAWhile(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		for _, want := range []string{"1", "2 a:off:0"} {
			g.keeper.Configure(Settings{Probe: billing.Probe, Off: true})
			time.Sleep(time.Minute)
			g.keeper.Configure(billing)
			g.serve("acme", 1)
			g.expect("", want)
		}
	})
}

func TestAcceptanceDoesNotCoverTheFuture(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		g.serve("acme", 1)
		g.keeper.Configure(Settings{Probe: billing.Probe, Off: true})
		time.Sleep(time.Minute)
		g.accept(g.expect("", "1 a:off:0"), "first")
		time.Sleep(time.Minute)
		g.keeper.Configure(billing)
		g.accept(g.expect("", "1 a:off:0 (first)"), "all")
		g.expect("", "1 (all)")
	})
}

func TestOverflow(t *testing.T) {
	inFleet(t, false, func(f *fleet) {
		g := f.start("a", "")
		for i := range 10 {
			g.serve(fmt.Sprint(i), 1)
		}
		g.serve("acme", 100)
		g.accept(g.expect("", "0 a:overflow:100"), "flood")
		g.expect("", "0 (flood)")
		g.serve("acme", 1)
		g.expect("", "0 a:overflow:101")
	})
}

func TestStrangerIsAGapUntilItsRunsAreKnown(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		outside := &fleet{T: f.T, clustered: true, running: map[string]*gateway{}}
		a := f.start("a", "")
		b := outside.start("b", "")
		f.mu.Lock()
		f.strangers = []cluster.Stranger{{Address: netip.MustParseAddrPort(b.Address()), Seen: time.Now()}}
		f.mu.Unlock()
		b.serve("acme", 50)
		b.stop()
		a.expect("", "0 "+b.Address()+":unjoined:0")
		f.start("b", b.dir)
		a.expect("", "50")
	})
}

// The directory has a run that ended, one that was killed, and an accepted gap.
func TestFormat1(t *testing.T) {
	inFleet(t, true, func(f *fleet) {
		time.Sleep(month)
		f.start("a", f.copyOf("testdata/format-1")).expect("2026-12", "15 a:killed:0 (a kill)")
	})
}

func TestAddedDimension(t *testing.T) {
	const wider = "key_id=probe\ttenant=probe"
	flat := Settings{Probe: wider, FlatPrices: true}
	for name, c := range map[string]struct {
		steps []Settings
		want  string
	}{
		"it splits only reports": {[]Settings{billing, {Probe: wider, Account: billing.Probe}}, "2"},
		"flat prices":            {[]Settings{billing, flat}, "2"},
		"it splits an allowance": {[]Settings{billing, {Probe: wider}}, "2 a:payers:1"},
		"removed and put back":   {[]Settings{flat, billing, flat}, "3 a:payers:1"},
		"another hash too":       {[]Settings{{Probe: "tenant=#1"}, flat}, "2 a:payers:1"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, false, func(f *fleet) {
				g := f.start("a", "")
				for _, s := range c.steps {
					g.keeper.Configure(s)
					g.serve("acme", 1)
				}
				g.expect("", c.want)
			})
		})
	}
}

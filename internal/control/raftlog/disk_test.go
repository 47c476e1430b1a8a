package raftlog

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTwoDisksLost(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		f.must(f.at("a").Append(f.Context(), 2, make([]byte, chunkBytes))) // the snapshot needs two chunks
		f.must(f.at("a").Append(f.Context(), 3, []byte("3")))
		f.written = 3
		time.Sleep(2 * time.Second)
		f.compact("c")
		f.kill("abc")
		f.wipe("ab")
		f.start("ab", "abc")
		f.refuses("a", "waiting for c")
		f.start("c", "abc")
		f.write("a", 5*time.Second)
		time.Sleep(time.Second)
		f.kill("c")
		f.write("b", 5*time.Second)
	})
}

func TestEmptyMemberElectsNoStaleOne(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		time.Sleep(time.Second)
		leader, stale, empty := f.roles()
		f.kill(stale)
		f.write(leader, time.Second)
		f.kill(leader + empty)
		f.wipe(empty)
		f.start(stale+empty, "abc")
		f.refuses(stale, "must reach all other members before it can vote: waiting for "+leader)

		f.start(leader, "abc") // long enough to be heard, but not to be elected
		time.Sleep(electionTimeout - retryEvery)
		f.kill(leader)
		time.Sleep(10 * time.Second)
		if s := f.at(empty).survey(); s.leader != "" || !s.joined(empty) {
			f.Fatalf("leader %q, joined: %v", s.leader, s.joined(empty))
		}
		f.start(leader, "abc")
		f.write(stale, 5*time.Second)
	})
}

func TestPartialLogElectsNoLeader(t *testing.T) {
	simulate(t, "", func(f *lab) {
		// The first entry names a as the only voter, but a knows that the log goes on.
		d, err := openDisk(filepath.Join(f.dir, "a"), "a")
		f.must(err)
		f.must(d.begin(Options{Name: "a", Log: slog.Default()}, identity{"a", "group", 2, position{2, 100}}, letters("a")))
		f.must(d.file.Close())
		f.start("a", "abc")
		if time.Sleep(5 * time.Second); f.at("a").report().Leading {
			f.Error("a elected itself")
		}
	})
}

func TestUnusableDirectory(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		dir := filepath.Join(f.dir, "c")
		for want, spoil := range map[string]func() error{
			"is damaged": func() error {
				return os.WriteFile(filepath.Join(dir, logFile), []byte(strings.Repeat("x", 1<<16)), 0o600)
			},
			"not a directory":          func() error { f.wipe("c"); return os.WriteFile(dir, nil, 0o600) },
			"cannot be used":           func() error { return os.RemoveAll(filepath.Join(dir, snapshotsDir)) },
			"belongs to the gateway a": func() error { f.wipe("c"); return os.CopyFS(dir, os.DirFS("testdata/v1")) },
		} {
			time.Sleep(2 * time.Second)
			f.compact("c")
			f.write("c", time.Second)
			time.Sleep(tick)
			f.kill("c")
			f.must(spoil())
			f.start("c", "abc")
			f.write("c", 5*time.Second)
			if err := f.at("c").Status().Err; err == nil || !strings.Contains(err.Error(), want) {
				f.Errorf("got %v, want %q", err, want)
			}
			f.wipe("c")
			time.Sleep(diskRetry + time.Second)
			f.must(f.at("c").Status().Err)
		}
	})
}

func TestWriteFailsDuringElection(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		time.Sleep(time.Second)
		leader, x, y := f.roles()
		broken := f.at(x).node.Load().disk
		f.must(broken.file.Close())
		f.kill(leader)
		for i := 0; i < 100 && broken.err() == nil; i++ {
			time.Sleep(retryEvery)
		}
		if time.Sleep(2 * tick); f.at(x).Status().Err == nil || f.at(y).report().Leading {
			f.Fatalf("a vote that was not saved went unnoticed: %+v", f.at(x).Status())
		}
		time.Sleep(diskRetry)
		f.write(x, 5*time.Second)
	})
}

func TestSnapshotsBoundTheLog(t *testing.T) {
	simulate(t, "a", func(f *lab) {
		for range 600 {
			f.write("a", time.Second)
		}
		time.Sleep(time.Minute)
		if records, err := f.at("a").node.Load().disk.file.Read(1, 1000); err != nil || len(records) != 128 {
			f.Errorf("%d entries on disk: %v", len(records), err)
		}
	})
}

// The sample has two records in a snapshot, and a third in the log.
func TestStoredDirectory(t *testing.T) {
	simulate(t, "", func(f *lab) {
		f.must(os.CopyFS(filepath.Join(f.dir, "a"), os.DirFS("testdata/v1")))
		f.start("a", "a")
		f.written = 3
		f.write("a", 3*time.Second)
	})
}

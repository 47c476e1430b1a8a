package journal

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a journal with the readers a and b, and appends entries to it.
func open(dir string, retain time.Duration, entries ...string) (j *Journal, a, b *Reader) {
	j = New(Options{Dir: dir, MaxBytes: 4096, Retain: retain, Log: slog.New(slog.DiscardHandler)})
	a, b = j.Reader("a"), j.Reader("b")
	j.Start()
	for _, e := range entries {
		j.Append(time.Now(), []byte(e))
	}
	synctest.Wait()
	return j, a, b
}

// expect reads and acknowledges all entries.
func expect(t *testing.T, r *Reader, want string) {
	t.Helper()
	var got []string
	for {
		entries, err := r.Read()
		if must(t, err); len(entries) == 0 {
			break
		}
		for _, e := range entries {
			got = append(got, string(e.Data))
			r.Ack(e)
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("reader %s got %q, want %q", r.name, got, want)
	}
}

func TestOverlappingProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		old, a, _ := open(dir, 0, "one")
		expect(t, a, "one")
		j, a, b := open(dir, 0, "new")
		expect(t, a, "new")
		old.Append(time.Now(), []byte("two"))
		must(t, old.Close(t.Context()))
		time.Sleep(2 * adoptEvery)
		expect(t, a, "two")
		expect(t, b, "one two new")
		must(t, j.Close(t.Context()))
		if left, _ := os.ReadDir(dir); len(left) > 0 || j.Series() == old.Series() {
			t.Errorf("left %v; series %s and %s", left, j.Series(), old.Series())
		}
	})
}

func TestDamagedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, want string
		dropped        uint64
		filesLeft      int
	}{
		"torn tail":     {"three", "th", "one two", 0, 0},
		"zeroed tail":   {"three", "three\x00\x00\x00", "one two three", 0, 0},
		"flipped bit":   {"two", "twO", "one three", 1, 0},
		"newer version": {magic, family + "2\n", "", 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				j, _, _ := open(dir, 0, "one", "two", "three")
				must(t, j.Close(t.Context()))
				s := j.segments[0]
				must(t, os.WriteFile(j.path(s), bytes.Replace(s.data, []byte(c.from), []byte(c.to), 1), 0o600))
				j, a, b := open(dir, 0)
				b.Remove()
				expect(t, a, c.want)
				must(t, j.Close(t.Context()))
				if left, _ := os.ReadDir(dir); a.Backlog().Dropped != c.dropped || len(left) != c.filesLeft {
					t.Errorf("%+v, left %v", a.Backlog(), left)
				}
			})
		})
	}
}

func TestFullJournalCostsOnlyTheSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, a, b := open(t.TempDir(), 0)
		defer j.Close(t.Context())
		entry := strings.Repeat("x", 950)
		for range 10 {
			j.Append(time.Now(), []byte(entry))
			time.Sleep(time.Second)
			expect(t, a, entry)
		}
		files, _ := filepath.Glob(filepath.Join(j.dir(j.own), "*.log"))
		if got := b.Backlog(); got.Pending != 4 || got.Dropped != 6 || time.Since(got.Oldest) != 4*time.Second || a.Backlog() != (Backlog{}) || len(files) != 4 {
			t.Errorf("a: %+v, b: %+v, %d files", a.Backlog(), got, len(files))
		}
	})
}

func TestDiskFailsAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "journal")
		must(t, os.WriteFile(dir, nil, 0o600))
		j, a, _ := open(dir, 0, "one")
		if expect(t, a, "one"); j.Stats().Err == nil {
			t.Error("no error although a file is in the directory's place")
		}
		for _, entry := range []string{"two", "three"} { // first that file goes, then the journal's own
			time.Sleep(adoptEvery / 3)
			must(t, os.RemoveAll(dir))
			j.Append(time.Now(), []byte(entry))
		}
		must(t, j.Close(t.Context()))
		j, _, b := open(dir, 0)
		defer j.Close(t.Context())
		expect(t, b, "one two three")
	})
}

func TestRewind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, a, b := open("", time.Minute, "one")
		defer j.Close(t.Context())
		b.Remove()
		for _, want := range []string{"one", "one", ""} {
			if j.Has(j.Series(), 1) != (want != "") || Began(j.Series()).Year() != 2000 {
				t.Errorf("Has or Began is wrong for %s while it holds %q", j.Series(), want)
			}
			a.RewindTo(j.Series(), 1)
			if expect(t, a, want); j.Stats().Full > 0 {
				t.Error("acknowledged entries count toward a full journal")
			}
			time.Sleep(time.Minute)
		}
	})
}

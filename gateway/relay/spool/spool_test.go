package spool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func create(t *testing.T, d *Disk) *File {
	t.Helper()
	f, err := d.Create(-1)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestBudget(t *testing.T) {
	var d Disk
	d.Configure(10, []string{t.TempDir()})
	first, second := create(t, &d), create(t, &d)
	appends := func(f *File, text string, want error, used int64) {
		t.Helper()
		if err := f.Append([]byte(text)); err != want || d.Used() != used {
			t.Errorf("appending %q: %v with %d bytes used, want %v with %d", text, err, d.Used(), want, used)
		}
	}
	appends(first, "abc", nil, 3)
	appends(first, "def", nil, 6)
	appends(second, "12345", ErrNoRoom, 6)
	appends(first, "ghijk", ErrTooLarge, 6)
	for announced, want := range map[int64]error{5: ErrNoRoom, 11: ErrTooLarge} {
		if _, err := d.Create(announced); err != want {
			t.Errorf("announcing %d bytes: %v, want %v", announced, err, want)
		}
	}
	appends(second, "1234", nil, 10)

	got := make([]byte, 4)
	if _, err := first.ReadAt(got, 2); err != nil || string(got) != "cdef" || first.Size() != 6 {
		t.Errorf("read %q of %d bytes: %v", got, first.Size(), err)
	}
	first.Close()
	appends(second, "567890", nil, 10)
	second.Close()
	if d.Used() != 0 {
		t.Errorf("%d bytes are still counted", d.Used())
	}
}

func TestDirectories(t *testing.T) {
	var d Disk
	dir := t.TempDir()
	missing := filepath.Join(dir, "missing")
	d.Configure(10, []string{missing})
	if _, err := d.Create(1); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a directory: %v", err)
	}
	d.Configure(10, []string{missing, dir})
	defer create(t, &d).Close()
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("a crash would leave %v behind (%v)", names, err)
	}
}

func TestDirs(t *testing.T) {
	f := func(state, configured, dataDir string, want ...string) {
		t.Helper()
		t.Setenv("STATE_DIRECTORY", state)
		if got := Dirs(configured, dataDir); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	t.Setenv("INVOCATION_ID", "1")
	f("/state:/other", "", "", "/state", os.TempDir(), ".")
	f("/state", "/own", "data", "/own")
	f("/state", "", "data", "/state", os.TempDir(), "data", ".")
	f("", "", "", os.TempDir(), ".")
	t.Setenv("INVOCATION_ID", "")
	f("/state", "", "data", os.TempDir(), "data", ".")
}

func TestCheck(t *testing.T) {
	var d Disk
	d.Configure(1, []string{t.TempDir()})
	if err := d.Check(); err != nil || d.Used() != 0 {
		t.Errorf("a good directory gives %v, and %d bytes stay in use", err, d.Used())
	}
	d.Configure(1, []string{t.TempDir() + "/missing"})
	if d.Check() == nil {
		t.Error("a missing directory passes")
	}
}

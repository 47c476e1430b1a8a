package statefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func expectContent(t *testing.T, path, want string) {
	t.Helper()
	got := "missing"
	err := Load(path, func(content []byte) error {
		got = string(content)
		return nil
	})
	if err != nil || got != want {
		t.Errorf("%s: got %q, %v, want %q", path, got, err, want)
	}
}

func TestFailedWriteKeepsTheOldContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dir", "state")
	if err := ReplaceUnsynced(path, nil); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a directory: %v", err)
	}
	if err := Replace(path, []byte("old")); err != nil {
		t.Fatal(err)
	}
	full := errors.New("disk full")
	if err := write(path, writing([]byte("a long leftover")), func(*os.File) error { return full }); !errors.Is(err, full) {
		t.Errorf("a failed sync: %v", err)
	}
	expectContent(t, path, "old")
	if err := Replace(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	expectContent(t, path, "new")
	if Replace(filepath.Join(path, "below"), nil) == nil {
		t.Error("a file served as a directory")
	}
}

func TestUnusableFile(t *testing.T) {
	dir := t.TempDir()
	if Load(dir, func([]byte) error { return nil }) == nil {
		t.Error("a directory was loaded")
	}
	path := filepath.Join(dir, "state")
	if err := Replace(path, []byte("junk")); err != nil {
		t.Fatal(err)
	}
	damaged := errors.New("damaged")
	if err := Load(path, func([]byte) error { return SetAside(path, ".old", damaged) }); !errors.Is(err, damaged) {
		t.Errorf("got %v", err)
	}
	expectContent(t, path, "missing")
	expectContent(t, path+".old", "junk")
	if err := SetAside(path, ".old", damaged); !errors.Is(err, damaged) || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a failed rename: %v", err)
	}
}

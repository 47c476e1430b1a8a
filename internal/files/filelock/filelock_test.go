package filelock

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func open(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := Open(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func expect(t *testing.T, step string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", step, got, want)
	}
}

func TestExclusion(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	a, b := open(t, path), open(t, path)
	expect(t, "first lock", TryLock(a), nil)
	expect(t, "second lock", TryLock(b), ErrBusy)
	expect(t, "shared beside exclusive", TryLockShared(b), ErrBusy)
	expect(t, "write beside a lock", os.WriteFile(path, []byte("text"), 0o600), nil)
	expect(t, "unlock", Unlock(a), nil)

	expect(t, "first shared", TryLockShared(a), nil)
	expect(t, "second shared", TryLockShared(b), nil)
	expect(t, "exclusive beside shared", TryLock(open(t, path)), ErrBusy)
	if Held(path) {
		t.Error("a shared lock counts as held")
	}
}

func TestLockFollowsRenameAndEndsWithClose(t *testing.T) {
	dir := t.TempDir()
	before, after := filepath.Join(dir, "before"), filepath.Join(dir, "after")
	f := open(t, before)
	expect(t, "lock", Lock(f), nil)
	expect(t, "rename", os.Rename(before, after), nil)
	if Held(before) || !Held(after) {
		t.Errorf("held: old name %v, new name %v", Held(before), Held(after))
	}
	_, err := Open(before, os.O_RDONLY, 0)
	expect(t, "open the old name", err, fs.ErrNotExist)

	next := open(t, after)
	locked := make(chan error)
	go func() { locked <- Lock(next) }()
	f.Close()
	expect(t, "lock after close", <-locked, nil)
	if err := TryLock(f); err == nil || errors.Is(err, ErrBusy) {
		t.Errorf("lock of a closed file: %v", err)
	}
}

package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func openLogWithRecord(t *testing.T) (*Log, string) {
	path := filepath.Join(t.TempDir(), "log.db")
	l, err := OpenLog(path, "")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	must(t, l.Write(0, 0, LogRecord{N: 1, Data: []byte("a")}))
	return l, path
}

func TestRemovedFileIsWrittenAgain(t *testing.T) {
	l, path := openLogWithRecord(t)
	must(t, os.Remove(path))
	must(t, l.Write(0, 0, LogRecord{N: 2, Data: []byte("b")}))
	for _, want := range []bool{true, false} {
		if renewed, err := l.Renew(); renewed != want || err != nil {
			t.Errorf("Renew: %v, %v; want %v", renewed, err, want)
		}
	}
	must(t, l.Close())
	if records, err := ReadLog(path, ""); len(records) != 2 {
		t.Errorf("%v, %v", records, err)
	}
}

func TestWriteNamesWhatHappenedToTheFile(t *testing.T) {
	for want, harm := range map[string]func(path string) error{
		"was replaced while in use":  func(path string) error { return Replace(path, []byte("other")) },
		"was removed while in use":   func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
		"was truncated while in use": func(path string) error { return os.Truncate(path, 0) },
	} {
		l, path := openLogWithRecord(t)
		must(t, harm(path))
		if err := l.Write(0, 0, LogRecord{N: 2}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestEmptiedSecretSparesTheCounts(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "secret"), nil, 0o600))
	if _, err := Secret(dir, anySecret()); err == nil || !strings.Contains(err.Error(), "removing it preserves the usage counters") {
		t.Error(err)
	}
}

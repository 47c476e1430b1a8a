package filewatch

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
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

// write gives every file the same modification time, so that only content tells them apart.
func write(t *testing.T, path, text string) string {
	t.Helper()
	must(t, os.WriteFile(path, []byte(text), 0o600))
	must(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
	return path
}

// publish swaps the ..data link of dir as a kubelet does, and returns the path of the volume's one file.
func publish(t *testing.T, dir, text string) string {
	t.Helper()
	must(t, os.Mkdir(filepath.Join(dir, ".."+text), 0o700))
	write(t, filepath.Join(dir, ".."+text, "file"), text)
	must(t, os.Symlink(".."+text, filepath.Join(dir, "..data_tmp")))
	must(t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
	path := filepath.Join(dir, "file")
	if err := os.Symlink("..data/file", path); !errors.Is(err, os.ErrExist) {
		must(t, err)
	}
	return path
}

// polled runs w without notifications. The function it returns checks how many reports the next polls bring.
func polled(t *testing.T, w *Watcher) func(after string, want int32) {
	w.PollOnly = true
	var reports atomic.Int32
	go w.Run(t.Context(), func() { reports.Add(1) })
	return func(after string, want int32) {
		t.Helper()
		time.Sleep(2*Poll + Poll/3)
		if got := reports.Swap(0); got != want {
			t.Errorf("%d reports after %s, want %d", got, after, want)
		}
	}
}

func TestWatcherReportsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		volume := t.TempDir()
		plain := write(t, filepath.Join(t.TempDir(), "plain"), "a")
		w := New(plain, publish(t, volume, "1"))
		expect := polled(t, w)
		expect("the start", 1)
		expect("nothing", 0)
		write(t, plain, "b")
		expect("a write of equal size and time", 1)
		must(t, os.Chtimes(plain, time.Unix(2, 0), time.Unix(2, 0)))
		expect("a touch", 1)
		publish(t, volume, "2")
		expect("a swapped link", 1)
		must(t, os.Remove(plain))
		expect("a removal", 1)
		write(t, plain, "b")
		expect("the file's return", 1)
		w.Set(plain)
		expect("a new set", 1)
		w.Set(plain, plain)
		publish(t, volume, "3")
		expect("a change outside the set", 0)
	})
}

func TestWatcherWaitsForTheWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := write(t, filepath.Join(t.TempDir(), "file"), "")
		expect := polled(t, New(path))
		expect("the start", 1)
		for i := range 2 * int(Poll/Settle) {
			write(t, path, strings.Repeat("x", i))
			time.Sleep(Settle - time.Millisecond)
		}
		expect("a slow write", 1)
	})
}

func TestWatcherWaitsForAllFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		paths := []string{write(t, filepath.Join(dir, "a"), ""), write(t, filepath.Join(dir, "b"), "")}
		w := New(paths...)
		w.Settle = 5 * Settle
		expect := polled(t, w)
		expect("the start", 1)
		for i := range 2 * int(Poll/w.Settle) {
			write(t, paths[i%2], strings.Repeat("x", i+1))
			time.Sleep(w.Settle - time.Millisecond)
		}
		expect("a slow sync", 1)
	})
}

func TestWatcherWithNotifications(t *testing.T) {
	dir := t.TempDir()
	path := publish(t, dir, "1")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var seen string
	New(path).Run(ctx, func() {
		data, err := Read("test", path)
		must(t, err)
		seen += string(data)
		if seen == "1" {
			publish(t, dir, "2")
			return
		}
		cancel()
	})
	if seen != "12" {
		t.Errorf("saw %q", seen)
	}
}

func TestValueKeepsTheLastGoodContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := write(t, filepath.Join(t.TempDir(), "file"), "one")
		load := func() (*string, error) {
			data, err := Read("test", path)
			if string(data) == "bad" {
				err = errors.New("bad")
			}
			return new(string(data)), err
		}
		failures := 0
		v, err := NewValue([]string{path}, load, func(_ *string, err error) {
			if err != nil {
				failures++
			}
		})
		must(t, err)
		expect := func(want string, wantFailures int) {
			t.Helper()
			time.Sleep(checkInterval)
			if got := *v.Get(); got != want || failures != wantFailures {
				t.Errorf("%q after %d failures, want %q after %d", got, failures, want, wantFailures)
			}
		}
		write(t, path, "two")
		if *v.Get() != "one" {
			t.Error("the file was checked before its time")
		}
		expect("two", 0)
		write(t, path, "bad")
		expect("two", 1)
		expect("two", 1)
		must(t, os.Remove(path))
		expect("two", 2)
		if _, err := NewValue([]string{path}, load, nil); err == nil {
			t.Error("a missing file loaded")
		}
		write(t, path, "six")
		expect("six", 2)
	})
}

func TestReadRefusesAHugeFile(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "file"), "")
	must(t, os.Truncate(path, MaxSize+1))
	if _, err := Read("CA", path); err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %v", err)
	}
}

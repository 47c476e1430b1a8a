package archive

import (
	"archive/tar"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func filesIn(t *testing.T, dir string) (names []string) {
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestOnlyUsageTravels(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	if _, err := List(from); err == nil || !strings.Contains(err.Error(), "node.data_dir") {
		t.Errorf("an empty directory: %v", err)
	}
	files := fstest.MapFS{}
	for _, name := range []string{"secret", "control.db", "usage.db.moving", "usage-journal/a/cursors", "usage-journal/a/01.log", "usage-runs/a.run"} {
		files[name] = &fstest.MapFile{Data: []byte(name)}
	}
	copied := os.CopyFS(from, files)
	names, listed := List(from)
	var archive bytes.Buffer
	if err := errors.Join(copied, listed, Write(&archive, from, names)); err != nil {
		t.Fatal(err)
	}
	if err := Extract(bytes.NewReader(archive.Bytes()[:520]), t.TempDir()); !errors.Is(err, ErrInvalid) {
		t.Errorf("an archive that is cut short: %v", err)
	}
	err := Extract(&archive, to)
	if got := filesIn(t, to); err != nil || !slices.Equal(got, []string{"usage-journal/a/01.log", "usage-runs/a.run", "usage.db"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestForeignEntriesAreSkipped(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range []tar.Header{
		{Name: "../usage.db"},
		{Name: "/usage.db"},
		{Name: "usage-journal/../../a/1.log"},
		{Name: "usage.db", Typeflag: tar.TypeSymlink, Linkname: "elsewhere"},
	} {
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	parent := t.TempDir()
	err := errors.Join(w.Close(), Extract(&archive, filepath.Join(parent, "in")))
	if got := filesIn(t, parent); !errors.Is(err, ErrInvalid) || len(got) > 0 {
		t.Errorf("got %q, %v", got, err)
	}
}

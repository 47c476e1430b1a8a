package control

import (
	"os"
	"testing"
	"testing/synctest"
)

func TestFileIsMadeByTheFirstChange(t *testing.T) {
	path := t.TempDir() + "/data/control.db"
	s := open(nil, path)
	wantKeys(t, s, nil, "")
	_, err := os.Stat(path)
	wantErr(t, err, os.ErrNotExist)
	set(t, s, "a", "b", "c", "d", "e", "f")
	wantErr(t, s.trim(t.Context()), nil)
	set(t, s, "g")
	wantErr(t, s.Close(), nil)
	s = open(nil, path)
	defer s.Close()
	wantKeys(t, s, nil, "abcdefg")
	if first := s.file.records[0].N; first != 3 {
		t.Errorf("the trimmed file starts at record %d", first)
	}
}

func TestUnusableFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		owner := open(nil, dir+"/locked")
		defer owner.Close()
		set(t, owner, "a")
		wantErr(t, os.WriteFile(dir+"/damaged", []byte("damaged"), 0o600), nil)
		for _, path := range []string{"", dir + "/locked", dir + "/damaged", dir + "/damaged/control.db"} {
			s := open(nil, path)
			set(t, s, "b")
			wantKeys(t, s, nil, "b")
			if s.Durable() {
				t.Errorf("%q is durable", path)
			}
		}
		if text, _ := os.ReadFile(dir + "/damaged"); string(text) != "damaged" || !owner.Durable() {
			t.Error("a file in use or a damaged one was touched")
		}
	})
}

func TestRestartFromTheCopy(t *testing.T) {
	log, path := newBackend(), t.TempDir()+"/control.db"
	var first *Backup
	for _, step := range []struct{ before, add string }{{"", "a"}, {"a", "b"}, {"ab", ""}, {"a", "c"}} {
		log.away = true
		s := open(log, path)
		wantKeys(t, s, ErrAway, step.before)
		log.away = false
		s.Start()
		if step.add != "" {
			set(t, s, step.add)
		} else if _, err := s.Restore(t.Context(), Commit{}, first); err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = s.State().Backup()
		}
		wantErr(t, s.Close(), nil)
	}
}

func TestStoredFile(t *testing.T) {
	dir := t.TempDir()
	wantErr(t, os.CopyFS(dir, os.DirFS("testdata/v1")), nil)
	s := open(nil, dir+"/control.db")
	defer s.Close()
	set(t, s, "h")
	wantKeys(t, s, nil, "abcdefgh")
}

func TestFileCatchesUpWhenTheDiskReturns(t *testing.T) {
	dir := t.TempDir() + "/data"
	wantErr(t, os.WriteFile(dir, nil, 0o600), nil)
	s := open(nil, dir+"/control.db")
	set(t, s, "a")
	wantErr(t, os.Remove(dir), nil)
	s.file.flush()
	wantErr(t, s.file.Err(), nil)
	set(t, s, "b")
	wantErr(t, s.Close(), nil)
	s = open(nil, dir+"/control.db")
	defer s.Close()
	wantKeys(t, s, nil, "ab")
}

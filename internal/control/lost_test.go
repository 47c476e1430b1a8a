package control

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/files/store"
)

func openGuarded(shared Log, path string) *Store {
	return Open(Options{Shared: shared, Path: path, GuardFile: true, Log: slog.New(slog.DiscardHandler)})
}

var damages = map[string]func(path string) error{
	"emptied": func(path string) error { return os.Truncate(path, 0) },
	"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 8192), 0o600) },
	"cut":     func(path string) error { return os.Truncate(path, 10_000) },
	"bad record": func(path string) error {
		l, err := store.OpenLog(path, "")
		if err != nil {
			return err
		}
		defer l.Close()
		return l.Write(0, 0, Record{N: 1, Data: []byte("?")})
	},
}

// damagedFile returns the path of a control.db that held the key a, and the backup of that.
func damagedFile(t *testing.T, shared Log, damage func(string) error) (string, *Backup) {
	path := filepath.Join(t.TempDir(), "control.db")
	s := openGuarded(shared, path)
	s.Start()
	set(t, s, "a")
	wantErr(t, s.Close(), nil)
	wantErr(t, damage(path), nil)
	return path, s.State().Backup()
}

func wantInFile(t *testing.T, path, keys string) {
	t.Helper()
	s := openGuarded(nil, path)
	defer s.Close()
	wantErr(t, s.Lost(), nil)
	wantKeys(t, s, nil, keys)
}

func TestLostFileWaitsForADecision(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			path, backup := damagedFile(t, nil, damage)
			var s *Store
			for restarts := range 2 { // a restart decides nothing
				if restarts > 0 {
					wantErr(t, s.Close(), nil)
				}
				s = openGuarded(nil, path)
				if err := s.Lost(); err == nil || !strings.Contains(err.Error(), path) {
					t.Fatalf("Lost: %v", err)
				}
				wantErr(t, change(s, map[string]string{"b": "x"}), ErrRewound)
				wantKeys(t, s, ErrRewound, "")
			}
			_, err := s.Restore(t.Context(), Commit{}, backup)
			wantErr(t, err, nil)
			wantKeys(t, s, nil, "a")
			if kept, _ := filepath.Glob(path + ".damaged-*"); len(kept) != 1 || !s.Durable() {
				t.Errorf("kept %q, durable %v", kept, s.Durable())
			}
			wantErr(t, s.Close(), nil)
			wantInFile(t, path, "a")
		})
	}
}

func TestLostCopyIsFetchedAgain(t *testing.T) {
	for name, damage := range damages {
		for _, source := range []string{"store", "peer"} {
			t.Run(name+" from "+source, func(t *testing.T) {
				log := newBackend()
				path, _ := damagedFile(t, log, damage)
				log.away = true
				s := openGuarded(log, path)
				if wantKeys(t, s, ErrAway, ""); s.Lost() == nil {
					t.Fatal("the loss went unnoticed")
				}
				if source == "peer" {
					wantErr(t, s.Seed(log.records), nil)
				} else {
					log.away = false
					wantKeys(t, s, nil, "a")
				}
				wantErr(t, s.Lost(), nil)
				s.Start()
				wantErr(t, s.Close(), nil)
				wantInFile(t, path, "a")
			})
		}
	}
}

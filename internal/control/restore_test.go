package control

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func readBackup(t *testing.T, path string) (b *Backup) {
	t.Helper()
	text, err := os.ReadFile(path)
	wantErr(t, err, nil)
	wantErr(t, json.Unmarshal(text, &b), nil)
	return b
}

func TestRewoundStore(t *testing.T) {
	for name, c := range map[string]struct {
		kept    int
		written []string
	}{
		"emptied":                   {0, nil},
		"rewound":                   {1, nil},
		"grown to the same length":  {1, []string{"x", "y"}},
		"grown beyond":              {1, []string{"x", "y", "z"}},
		"emptied, and grown beyond": {0, []string{"w", "x", "y", "z"}},
	} {
		t.Run(name, func(t *testing.T) {
			log := newBackend()
			a, b, blank := open(log, ""), open(log, ""), open(log, "")
			set(t, a, "a", "b", "c")
			wantKeys(t, b, nil, "abc")
			log.rewind(c.kept)
			set(t, blank, c.written...)
			wantErr(t, change(a, map[string]string{"d": "x"}), ErrRewound)
			wantKeys(t, b, ErrRewound, "abc")

			_, err := a.Restore(t.Context(), Commit{}, a.State().Backup())
			wantErr(t, err, nil)
			for _, s := range []*Store{a, b, blank, open(log, "")} {
				wantKeys(t, s, nil, "abc")
				if h := s.State().History(); len(h) != 4 || h[0].Author != "lena" || h[3].Revision < 4 {
					t.Errorf("history after the restore: %+v", h)
				}
			}
		})
	}
}

func TestAcceptSavesWhatItDiscards(t *testing.T) {
	log, dir := newBackend(), t.TempDir()
	a, b := open(log, dir+"/control.db"), open(log, "")
	set(t, a, "a", "b", "c")
	log.rewind(1)
	_, err := b.Accept(t.Context(), Commit{})
	wantErr(t, err, nil)
	wantKeys(t, a, nil, "a")
	_, err = b.Restore(t.Context(), Commit{}, readBackup(t, dir+"/control-3.json"))
	wantErr(t, err, nil)
	wantKeys(t, a, nil, "abc")
}

func TestInterruptedRestore(t *testing.T) {
	log := newBackend()
	s := open(log, "")
	set(t, s, "a")
	old := s.State().Backup()
	set(t, s, "b")
	log.onAppend = func(write func() error) error { wantErr(t, write(), nil); return errLost }
	_, err := s.Restore(t.Context(), Commit{}, old)
	wantErr(t, err, ErrUncertain)
	wantKeys(t, s, ErrRestoring, "ab")
	_, err = s.Restore(t.Context(), Commit{}, old)
	wantErr(t, err, nil)
	wantKeys(t, s, nil, "a")
}

func TestBlankGatewayAsksItsPeers(t *testing.T) {
	log := newBackend()
	old, blank := open(log, ""), open(log, "")
	blank.options.Peers = func(context.Context) map[string]Position { return map[string]Position{"gw-1": old.State().Position} }
	set(t, old, "a", "b")
	log.rewind(0)
	wantErr(t, change(blank, map[string]string{"x": "x"}), ErrRewound)
	wantErr(t, blank.Seed(old.State().Records()), nil)
	wantKeys(t, blank, ErrRewound, "ab")
}

func TestDeletedRecords(t *testing.T) {
	for i := range 2 {
		log := newBackend()
		set(t, open(log, ""), "a", "b", "c")
		log.records = slices.Delete(log.records, i, i+1)
		wantKeys(t, open(log, ""), ErrRewound, "")
	}
}

func TestStoredBackup(t *testing.T) {
	s, b := open(nil, ""), readBackup(t, "testdata/v1/backup.json")
	_, err := s.Restore(t.Context(), Commit{}, b)
	wantErr(t, err, nil)
	wantKeys(t, s, nil, "abcdefg")
	b.Entries = b.Entries[:3]
	if b.Check() == nil || new(Backup).Check() == nil {
		t.Error("an incomplete backup passes its check")
	}
}

func TestAcceptKeepsAConcurrentChange(t *testing.T) {
	log := newBackend()
	a, b := open(log, ""), open(log, "")
	set(t, a, "a")
	b.options.Peers = func(context.Context) map[string]Position { set(t, a, "b"); return nil } // between b's read and its write
	_, err := b.Accept(t.Context(), Commit{})
	wantErr(t, err, ErrAway)
	wantKeys(t, a, nil, "ab")
}

func TestTrimDoesNotHideAFork(t *testing.T) {
	log := newBackend()
	old, blank := open(log, ""), open(log, "")
	set(t, old, "a", "b")
	log.rewind(1)
	wantKeys(t, old, ErrRewound, "ab")
	set(t, blank, "t", "u", "v", "w", "x", "y", "z")
	wantErr(t, blank.trim(t.Context()), nil)
	wantKeys(t, old, ErrRewound, "ab")
}

func TestLaggingGatewayAsksItsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newBackend()
		ahead, lagging := open(log, ""), open(log, "")
		lagging.options.Peers = func(context.Context) map[string]Position { return map[string]Position{"gw-1": ahead.State().Position} }
		set(t, lagging, "a")
		set(t, ahead, "b")
		log.rewind(1)
		time.Sleep(pollEvery)
		wantErr(t, change(lagging, map[string]string{"x": "x"}), ErrRewound)
	})
}

package control

import (
	"strconv"
	"testing"
)

// count raises the unlisted entry n by one.
func count(t *testing.T, s *Store) {
	t.Helper()
	wantErr(t, s.SetUnlisted(t.Context(), "n", func(old string) (string, error) {
		n, _ := strconv.Atoi(old)
		return strconv.Itoa(n + 1), nil
	}), nil)
}

func TestUnlistedWritesStayOutOfTheHistory(t *testing.T) {
	log := newBackend()
	a, b := open(log, ""), open(log, "")
	count(t, a)
	set(t, b, "policy")
	log.onAppend = func(write func() error) error {
		count(t, b) // wins the race
		return write()
	}
	for range maxUnlistedRecords {
		count(t, a)
	}
	wantErr(t, a.trim(t.Context()), nil)
	state, err := open(log, "").Sync(t.Context())
	wantErr(t, err, nil)
	wantErr(t, state.Backup().Check(), nil)
	if got := state.Get(UnlistedPrefix + "n").Value; got != strconv.Itoa(maxUnlistedRecords+2) {
		t.Errorf("the count is %s", got)
	}
	if state.Revision != 1 || len(state.History()) != 1 || state.Get("policy").Value != "x" {
		t.Errorf("revision %d with %d commits, want only the policy's", state.Revision, len(state.History()))
	}
	if n := len(state.Records()); n > maxUnlistedRecords*2/3 {
		t.Errorf("%d records are left after a trim", n)
	}
}

func TestLosingOnlyUnlistedEntriesNeedsNoOperator(t *testing.T) {
	log := newBackend()
	s := open(log, "")
	count(t, s)
	if !(Position{Log: "other", Revision: 1}).ahead(s.State().Position) {
		t.Error("an unlisted entry hides that a peer knows changes")
	}
	log.rewind(0)
	count(t, s)
	set(t, s, "policy")
	log.rewind(0)
	_, err := s.Sync(t.Context())
	wantErr(t, err, ErrRewound)
}

func TestRewindPastUnlistedWrites(t *testing.T) {
	for name, c := range map[string]struct {
		kept  int      // of the records a, b and an unlisted one
		later []string // what another gateway then commits
		want  error
		keys  string
	}{
		"no commit is lost":     {kept: 2, keys: "ab"},
		"the log has moved on":  {kept: 2, later: []string{"c"}, keys: "abc"},
		"a commit is lost":      {kept: 1, want: ErrRewound, keys: "abunlisted/n"},
		"a commit was replaced": {kept: 1, later: []string{"c"}, want: ErrRewound, keys: "abunlisted/n"},
	} {
		t.Run(name, func(t *testing.T) {
			log := newBackend()
			s := open(log, "")
			set(t, s, "a", "b")
			count(t, s)
			log.rewind(c.kept)
			set(t, open(log, ""), c.later...)
			wantKeys(t, s, c.want, c.keys)
		})
	}
}

func TestRestoreKeepsUnlistedEntries(t *testing.T) {
	s := open(newBackend(), "")
	count(t, s)
	restored := open(newBackend(), "")
	_, err := restored.Restore(t.Context(), Commit{}, s.State().Backup())
	wantErr(t, err, nil)
	wantKeys(t, restored, nil, "unlisted/n")
}

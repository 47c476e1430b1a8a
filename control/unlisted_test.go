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

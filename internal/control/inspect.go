package control

import "weir/internal/files/store"

// ReadFile returns the state in a control.db, and creates or changes nothing. The error is store.ErrLocked while a gateway has the file open.
func ReadFile(path string) (*State, error) {
	records, err := store.ReadLog(path, "the changes stored in the file will then be lost")
	if err != nil {
		return nil, err
	}
	return replay(records)
}

// State returns the backup's entries and history, for reading only.
func (b *Backup) State() (*State, error) {
	if err := b.Check(); err != nil {
		return nil, err
	}
	s := emptyState()
	s.Position, s.history = b.Position, b.History
	for _, e := range b.Entries {
		s.entries.ReplaceOrInsert(e)
	}
	return s, nil
}

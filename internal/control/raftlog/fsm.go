package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"weir/internal/control"
)

const pageBytes = 256 << 10 // a page ends after this, so that it crosses a slow link in time

// fsm is the state that Raft replicates: the records, numbered without gaps.
type fsm struct {
	mu    sync.Mutex
	all   control.Page // elements of Records never change, so pages and snapshots share them
	grown signal
}

// encodeCommand writes operation (1), number (8), data.
func encodeCommand(c call) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{c.Op}, c.N), c.Data...)
}

func (f *fsm) Apply(e *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch op, n := e.Data[0], binary.BigEndian.Uint64(e.Data[1:]); {
	case op == opTrim:
		f.all.Records = slices.Clone(f.sinceLocked(n))
	case n != f.all.Last+1:
		return result{Behind: true}
	default:
		f.all = control.Page{Records: append(f.all.Records, control.Record{N: n, Data: e.Data[9:]}), Last: n}
		f.grown.fire()
	}
	return result{}
}

// StoreConfiguration makes the library count a change of members as applied. Otherwise it takes no snapshot until the next write.
func (f *fsm) StoreConfiguration(uint64, raft.Configuration) {}

func (f *fsm) sinceLocked(n uint64) []control.Record {
	count := uint64(len(f.all.Records))
	first := f.all.Last + 1 - count
	return f.all.Records[min(max(n, first)-first, count):]
}

func (f *fsm) last() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.all.Last
}

func (f *fsm) page(from uint64) control.Page {
	f.mu.Lock()
	defer f.mu.Unlock()
	rest, n := f.sinceLocked(from), 0
	for size := 0; n < min(len(rest), control.PageRecords) && (n < 2 || size < pageBytes); n++ {
		size += len(rest[n].Data)
	}
	return control.Page{Records: rest[:n:n], Last: f.all.Last}
}

func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return snapshot(f.all), nil
}

func (f *fsm) Restore(from io.ReadCloser) error {
	var all control.Page
	if err := json.NewDecoder(from).Decode(&all); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = all
	return nil
}

// snapshot is stored as JSON.
type snapshot control.Page

func (s snapshot) Persist(to raft.SnapshotSink) error {
	if err := json.NewEncoder(to).Encode(s); err != nil {
		return errors.Join(err, to.Cancel())
	}
	return to.Close()
}

func (snapshot) Release() {}

package raftlog

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"weir/internal/files/store"
)

const (
	format       = 1
	logFile      = "log.db"
	snapshotsDir = "snapshots" // the library's choice
	entryHeader  = 13
	afterLoss    = "this member will then copy the log from the other members"
)

// position identifies a Raft entry.
type position struct{ Term, Index uint64 }

func (p position) before(q position) bool {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index)) < 0
}

// identity is fixed when a member founds or joins a group.
type identity struct {
	Name, Group string
	Term        uint64   // the group's highest term at that time
	Floor       position // and its newest entry
}

// supports reports whether a vote is safe, whatever this member did before it lost its files.
func (i identity) supports(term uint64, last position) bool {
	return term > i.Term && !last.before(i.Floor)
}

type state struct {
	Format int
	identity
	Numbers map[string]uint64 // the library's term and vote
	Values  map[string][]byte
}

// disk implements Raft's LogStore and StableStore on one file. Record 0 is the state, as JSON. The others are entries:
// CRC-32 of the rest (4), term (8), type (1), data.
//
// The library panics if it cannot read an entry or save a term. So entries are read from memory, and a failed write is kept in err,
// which silences the node until the supervisor restarts it.
type disk struct {
	raft.LogStore // the copy in memory
	dir           string
	file          *store.Log
	failed        atomic.Pointer[error]
	refused       atomic.Int64 // bytes of the write that failed

	mu    sync.Mutex
	state state
}

func damaged(dir string, err error) error {
	return fmt.Errorf("%s cannot be used (%w): repair it or move it aside; %s", dir, err, afterLoss)
}

func openDisk(dir, name string) (*disk, error) {
	if dir == "" {
		return nil, errors.New("a Raft member requires node.data_dir")
	}
	file, err := store.OpenLog(filepath.Join(dir, logFile), afterLoss)
	if err != nil {
		return nil, err
	}
	d := &disk{LogStore: raft.NewInmemStore(), dir: dir, file: file}
	if err = d.load(); err != nil {
		err = damaged(dir, err)
	} else if d.state.Group != "" && d.state.Name != name {
		err = fmt.Errorf("%s belongs to the gateway %s: use that node.name, or another node.data_dir", dir, d.state.Name)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	unfinished, _ := filepath.Glob(filepath.Join(dir, snapshotsDir, "*.tmp"))
	for _, path := range unfinished {
		_ = os.RemoveAll(path) // it only takes space
	}
	return d, nil
}

func (d *disk) load() error {
	records, err := d.file.Read(0, math.MaxInt)
	if err != nil || len(records) == 0 {
		return err
	}
	if json.Unmarshal(records[0].Data, &d.state) != nil || d.state.Format != format || d.state.Numbers == nil || d.state.Values == nil {
		return errors.New("this version of weir does not support the file's format")
	}
	var entries []*raft.Log
	for _, r := range records[1:] {
		b := r.Data
		if len(b) < entryHeader || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[4:]) {
			return fmt.Errorf("entry %d is damaged", r.N)
		}
		entries = append(entries, &raft.Log{Index: r.N, Term: binary.BigEndian.Uint64(b[4:]), Type: raft.LogType(b[12]), Data: b[entryHeader:]})
	}
	return d.LogStore.StoreLogs(entries)
}

// begin makes an empty disk part of a group. A founder passes the first voters.
func (d *disk) begin(o Options, id identity, voters []string) error {
	if err := d.erase(); err != nil { // removes what an interrupted attempt left
		return err
	}
	d.state = state{Format: format, Numbers: map[string]uint64{}, Values: map[string][]byte{}}
	if len(voters) > 0 {
		var c raft.Configuration
		for _, name := range voters {
			c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)})
		}
		if err := raft.BootstrapCluster(raftConfig(o), d, d, raft.NewInmemSnapshotStore(), nil, c); err != nil {
			return err
		}
	}
	return d.save(func(s *state) { s.identity, s.Numbers["CurrentTerm"] = id, id.Term })
}

// erase empties the disk. No node may be using it.
func (d *disk) erase() error {
	if err := d.write(0, math.MaxUint64); err != nil {
		return err
	}
	d.LogStore = raft.NewInmemStore()
	return os.RemoveAll(filepath.Join(d.dir, snapshotsDir))
}

func (d *disk) err() error {
	if err := d.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (d *disk) write(dropFrom, dropTo uint64, records ...store.LogRecord) error {
	if d.err() == nil {
		if err := d.file.Write(dropFrom, dropTo, records...); err != nil {
			for _, r := range records {
				d.refused.Add(int64(len(r.Data)))
			}
			d.failed.Store(new(fmt.Errorf("writing to %s: %w", d.dir, err)))
		}
	}
	return d.err()
}

// IsMonotonic makes the library drop all entries when it installs a snapshot, instead of leaving a gap.
func (d *disk) IsMonotonic() bool { return true }

func (d *disk) StoreLog(e *raft.Log) error { return d.StoreLogs([]*raft.Log{e}) }

func (d *disk) StoreLogs(entries []*raft.Log) error {
	records := make([]store.LogRecord, len(entries))
	for i, e := range entries {
		b := binary.BigEndian.AppendUint64(make([]byte, 4, entryHeader+len(e.Data)), e.Term)
		b = append(append(b, byte(e.Type)), e.Data...)
		binary.BigEndian.PutUint32(b, crc32.ChecksumIEEE(b[4:]))
		records[i] = store.LogRecord{N: e.Index, Data: b}
	}
	if err := d.write(0, 0, records...); err != nil {
		return err
	}
	return d.LogStore.StoreLogs(entries)
}

func (d *disk) DeleteRange(first, last uint64) error {
	if err := d.write(max(first, 1), last+1); err != nil {
		return err
	}
	return d.LogStore.DeleteRange(first, last)
}

func (d *disk) save(change func(*state)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.state)
	data, err := json.Marshal(d.state)
	if err != nil {
		return err
	}
	return d.write(0, 0, store.LogRecord{Data: data})
}

func (d *disk) Set(key, value []byte) error {
	return d.save(func(s *state) { s.Values[string(key)] = value })
}

func (d *disk) SetUint64(key []byte, n uint64) error {
	_ = d.save(func(s *state) { s.Numbers[string(key)] = n }) // kept in err
	return nil
}

func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.Values[string(key)], nil
}

func (d *disk) GetUint64(key []byte) (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.Numbers[string(key)], nil
}

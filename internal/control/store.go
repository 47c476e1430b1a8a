package control

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
)

// Options configures a Store.
type Options struct {
	Path    string // of control.db; empty keeps nothing on disk
	Shared  Log    // the fleet's log, which the Store closes; nil makes the file the log
	History int    // commits to keep when trimming; 0 means 10,000
	// Peers returns the positions of the reachable gateways that use the shared log, by name. It may be nil.
	// It keeps a gateway without a copy from believing a store that others know to be rewound.
	Peers func(context.Context) map[string]Position
	Log   *slog.Logger
	// GuardFile keeps a file that cannot be read from passing for an empty one: see [Store.Lost]. Without a shared log,
	// changes are then refused with ErrRewound.
	GuardFile bool
	// QuietStart keeps the store from logging that the shared log is unavailable at the start, for a log that says so itself.
	QuietStart bool

	// Routine reports whether a key is one of many that change often. Commits of such keys don't count against History,
	// so they push no others out. About half as many of them are kept. It may be nil.
	Routine func(key string) bool
	// Keep returns the values that a Restore or Accept takes over from what this gateway knows. They are committed with it,
	// under KeepAction. It may be nil.
	Keep func(known, restored *State) map[string]string
}

// Store is one gateway's view of a log. It is safe for concurrent use.
type Store struct {
	options Options
	log     Log
	file    *File
	state   atomic.Pointer[State]
	writing chan struct{} // holds a token while this gateway writes
	trimDue chan struct{}
	saveDue chan struct{} // although the state is the same

	contradicted atomic.Pointer[State] // the log has forked from this state, which a later trim must not hide

	lost        atomic.Pointer[error]
	replaceFile atomic.Bool // the file is to be moved away before the next write

	beganMissing bool // the file had entries, and was gone at the start

	life  context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup

	fileLife  context.Context // It may end before life.
	fileTasks sync.WaitGroup
	closeFile func() error

	mu        sync.Mutex // serializes new states, and guards the rest
	trouble   error      // of the last read
	refusal   error      // of the last write or check
	since     time.Time
	witnessed time.Time // when the peers last agreed with the log
	confirmed time.Time // when the log last confirmed the state
}

// Open returns a store with the state that the file holds. It does not use the network.
func Open(o Options) *Store {
	o.History = cmp.Or(o.History, 10_000)
	s := &Store{options: o, log: o.Shared, file: OpenFile(o.Path), writing: make(chan struct{}, 1), trimDue: make(chan struct{}, 1), since: time.Now()}
	s.saveDue = make(chan struct{}, 1)
	s.life, s.stop = context.WithCancel(context.Background())
	var stopFileTasks context.CancelFunc
	s.fileLife, stopFileTasks = context.WithCancel(s.life)
	s.closeFile = sync.OnceValue(func() error {
		stopFileTasks()
		s.fileTasks.Wait()
		return s.file.Close()
	})
	s.state.Store(s.file.load())
	if s.log == nil {
		s.log = s.file
	}
	s.noticeLoss()
	s.noticeMissing()
	return s
}

// Start follows the log, saves it and trims it, until Close.
func (s *Store) Start() {
	if s.options.Shared != nil {
		s.tasks.Go(s.follow)
	}
	if log, ok := s.log.(WriteChecker); ok {
		s.tasks.Go(func() { s.watchWrites(log) })
	}
	s.fileTasks.Go(s.save)
	s.fileTasks.Go(s.watchFile)
	s.tasks.Go(s.trimWhenDue)
}

// Close saves the copy and closes the log. State keeps working.
func (s *Store) Close() error {
	s.stop()
	s.tasks.Wait()
	if s.options.Shared == nil {
		return s.closeFile()
	}
	return errors.Join(s.closeFile(), s.log.Close())
}

// CloseCopy saves and closes the copy of a shared log, so that another process can open it. The store works until Close.
func (s *Store) CloseCopy() error { return s.closeFile() }

// State returns what this gateway knows. It never waits.
func (s *Store) State() *State { return s.state.Load() }

// Confirmed returns when the log last confirmed that State is up to date, and the error of the last read. The time is zero
// until then. A shared log is read at least every 2 seconds.
func (s *Store) Confirmed() (time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmed, s.trouble
}

// Durable reports whether changes survive a restart.
func (s *Store) Durable() bool { return s.options.Shared != nil || s.file.Err() == nil }

// Status is a store's health and size.
type Status struct {
	Position
	Err     error     // nil, or wraps ErrAway, ErrRefused or ErrRewound
	Since   time.Time // when Err last changed between those
	FileErr error     // why control.db is not written
	Entries int
	Records int
	Bytes   int
	Trimmed time.Time // zero if never
}

// Status returns what the last read and the last write of the log found. It does not use the network.
func (s *Store) Status() Status {
	state := s.State()
	status := Status{Position: state.Position, FileErr: s.file.Err(), Entries: state.entries.Len(), Records: len(state.records), Trimmed: state.Trimmed}
	for _, r := range state.records {
		status.Bytes += len(r.Data)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Err, status.Since = cmp.Or(s.trouble, s.refusal), s.since
	return status
}

// save keeps control.db up to date, and warns when it is not written.
func (s *Store) save() {
	warned := false
	for {
		stopping := s.fileLife.Err() != nil
		state := s.State()
		if s.options.Shared != nil {
			s.setAsideIfDue()
			s.file.mirror(state.records)
		}
		err := s.file.Err()
		failing := err != nil && (s.options.Path != "" || state.Revision > 0)
		switch {
		case !failing || warned || s.Lost() != nil:
		case s.Durable():
			s.options.Log.Warn("control.db is not being saved: after a restart, this gateway must load its state from the control "+
				"store or another gateway", "error", err)
		default:
			s.options.Log.Warn("control.db is not being saved: changes made through the API will be lost on restart", "error", err)
		}
		s.file.flush() // after the warning, because a disk may hang
		s.markUse(state)
		if warned = failing; stopping {
			return
		}
		backoff.Sleep(s.fileLife, 50*time.Millisecond) // a burst of changes shares one write
		var retry <-chan time.Time
		if failing {
			retry = time.After(5 * pollEvery)
		}
		select {
		case <-state.replaced:
		case <-retry:
		case <-s.saveDue:
		case <-s.fileLife.Done():
		}
	}
}

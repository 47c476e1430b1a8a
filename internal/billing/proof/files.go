package proof

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/internal/files/filelock"
	"weir/internal/files/statefile"
	"weir/internal/usage/journal"
)

// The files of a data directory:
//
//	usage-runs/ledger.json  the ledger
//	usage-runs/NAME.run     the count of a run, locked while it lives; a later run moves it into the ledger
//	usage-runs/NAME.idle    exists while that count has all requests of the run
//	usage-runs/lock         held while the ledger is written, because two gateways may share the directory
const (
	dirName    = "usage-runs"
	ledgerName = "ledger.json"
	lockName   = "lock"
	runSuffix  = ".run"

	fileFormat = 1

	// runFileSize is taken at the start and then overwritten, so that a full disk can't keep a count from being saved.
	runFileSize = 16 << 10

	// blankVersion is that of a run whose file says nothing. It is above what Keeper.learn makes, and below a run's own word.
	blankVersion = 1 << 40
)

type ledgerFile struct {
	Format  int     `json:"format"`
	Dir     string  `json:"dir"`
	Entries entries `json:"entries"`
}

// runFile is the JSON at the start of a run's file. Whatever follows it means nothing.
type runFile struct {
	Format int   `json:"format"`
	Birth  int64 `json:"birth,omitempty"` // of the file itself; a copy has another
	entry
}

// errDamaged marks a ledger that can't be decoded.
var errDamaged = errors.New("is damaged or was written by a newer version of weir")

// readLedger returns an empty ledger if dir has none.
func readLedger(dir string) (f ledgerFile, err error) {
	path := filepath.Join(dir, ledgerName)
	err = statefile.Load(path, func(text []byte) error {
		if json.Unmarshal(text, &f) != nil || f.Format != fileFormat {
			f = ledgerFile{}
			return fmt.Errorf("%s %w", path, errDamaged)
		}
		return nil
	})
	return f, err
}

// foundRun is the file of another run.
type foundRun struct {
	name   string
	path   string
	entry  entry
	alive  bool
	copied bool // the file is not the one that the run wrote
}

// findRuns reads the files of all runs but one. A file that is empty or damaged still proves that its run began.
func findRuns(dir, except, gateway string) (found []foundRun, err error) {
	list, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, item := range list {
		name, isRun := strings.CutSuffix(item.Name(), runSuffix)
		began := journal.Began(name)
		if !isRun || name == except || began.IsZero() {
			continue
		}
		path := filepath.Join(dir, item.Name())
		alive := filelock.Held(path) // before the content, which is final once the lock is free
		text, bad := os.ReadFile(path)
		if errors.Is(bad, fs.ErrNotExist) {
			continue
		}
		err = cmp.Or(err, bad)
		var f runFile
		if json.NewDecoder(bytes.NewReader(text)).Decode(&f) != nil || f.Format != fileFormat || f.Run == nil {
			f = runFile{entry: entry{Version: blankVersion, Run: &run{Gateway: gateway, Began: began, Seen: began}}}
		}
		born := birth(path)
		copied := f.Birth != 0 && born != 0 && f.Birth != born
		found = append(found, foundRun{name: name, path: path, entry: f.entry, alive: alive, copied: copied})
	}
	return found, err
}

// lock locks a file until the returned one is closed. It opens the file only to read, so the disk can still be remounted.
func lock(path string, take func(*os.File) error) (*os.File, error) {
	f, err := filelock.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	if err := take(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// ownFile is the file of this process's run.
type ownFile struct {
	path  string
	lock  *os.File // nil until the file exists
	birth int64
}

// write saves e, and creates the file if it is missing.
func (o *ownFile) write(e entry, sync bool) error {
	if _, err := os.Stat(o.path); err != nil || o.lock == nil {
		if err := o.create(); err != nil {
			return err
		}
		sync = true
	}
	text, _ := json.Marshal(runFile{Format: fileFormat, Birth: o.birth, entry: e}) // strings, numbers and times cannot fail
	f, err := os.OpenFile(o.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(append(text, '\n'))
	if err == nil && sync {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// create makes the file. It has another name until it is locked, so that no other process takes its run for dead.
func (o *ownFile) create() (err error) {
	if err := os.MkdirAll(filepath.Dir(o.path), 0o700); err != nil {
		return err
	}
	hidden := o.path + ".new"
	_ = os.WriteFile(hidden, bytes.Repeat([]byte{' '}, runFileSize), 0o600) // on a full disk, even an empty file helps
	o.close()
	o.lock, err = lock(hidden, filelock.TryLock)
	if err != nil {
		return fmt.Errorf("%s cannot be created", o.path)
	}
	o.birth = birth(hidden)
	return os.Rename(hidden, o.path)
}

func (o *ownFile) close() {
	if o.lock != nil {
		_ = o.lock.Close() // it was only read
		o.lock = nil
	}
}

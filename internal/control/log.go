// Package control keeps what operators change while a fleet runs: keys and values that all gateways agree on, with their history.
//
// A backend is a [Log] of numbered records, and decides only which writer gets each number. A [Store] stands on it. It replays the
// records into an immutable [State], keeps a copy on disk, and trims old history. Reading a State never waits.
//
// # Trust
//
// Each record carries the hash of the one before, and the epoch of its log. Every read begins with the last record that this gateway
// knows. If that is missing or different, the store was emptied, rewound or swapped: the gateway keeps its state and refuses changes.
// [Store.Restore] and [Store.Accept] end that by starting a higher epoch, which all gateways follow.
//
// # Refused changes
//
// A change first reads the log, so a store that is away refuses it before anything is sent. If the store fails between that read
// and the reply to the write, the change is repeated under the same number. Only if that fails too is the result [ErrUncertain].
package control

import (
	"context"
	"errors"
	"fmt"

	"weir/internal/files/store"
)

// Record is a number and bytes that the backend does not interpret.
type Record = store.LogRecord

// Page is a consistent view of a part of a log.
type Page struct {
	Records []Record
	Last    uint64 // the highest number in the log; 0 if it is empty
}

const (
	MaxRecord   = 1 << 20 // bytes that a backend must accept in one record
	PageRecords = 256     // records in a Page, at most; a backend may stop after two if they are large
)

var (
	// ErrBehind means that the number given to Append is not the next one. This call wrote nothing.
	ErrBehind = errors.New("another writer committed first")
	// ErrAway means that the store cannot be used now. This call wrote nothing, and never will.
	ErrAway = errors.New("the control store is unavailable")
	// ErrRestoring is the ErrAway of a log that ends in the middle of a restore.
	ErrRestoring = fmt.Errorf("%w: a restore is in progress; if it was interrupted, run the restore again", ErrAway)
	// ErrRefused is the ErrAway of a store that can be read and takes no changes, as when it is full or rights are missing.
	ErrRefused = fmt.Errorf("%w for changes", ErrAway)
	// ErrUncertain means that a change was sent and may still take effect.
	ErrUncertain = errors.New("the control store failed during the write, so the change may or may not take effect")
	// ErrRewound means that the store contradicts what a gateway knows. Nothing was written.
	ErrRewound = errors.New("the control store has lost changes")
	// ErrTooLarge means that a commit does not fit one record.
	ErrTooLarge = errors.New("the change is larger than 1 MiB when compressed: split it into smaller changes")
)

// Log is all that a backend does. Its methods are safe for concurrent use, and return when ctx ends. Package conform tests it.
// Creating a Log must not wait for the network.
type Log interface {
	// Append durably writes record n if n-1 is the last one. After any error but ErrBehind and ErrAway, the record may be written,
	// now or later. So an Append that has sent the record twice must not return either of the two.
	Append(ctx context.Context, n uint64, data []byte) error
	// Read returns the first records whose number is at least from, without waiting for new ones. It is linearizable: it sees every
	// Append that returned before it began. A replica or a minority fails instead of answering.
	Read(ctx context.Context, from uint64) (Page, error)
	// Wait returns once the log has a record after the given one. It may return earlier, such as when a connection breaks.
	Wait(ctx context.Context, after uint64)
	// Trim removes the records below a number, which is at most the last one.
	Trim(ctx context.Context, below uint64) error
	Close() error
}

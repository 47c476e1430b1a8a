package recorder

import (
	"context"
	"errors"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/telemetry"
	"weir/internal/usage"
	"weir/internal/usage/journal"
)

const (
	openPatience = 5 * time.Second
	foldEvery    = time.Hour
	foldRetry    = time.Minute
)

// ErrNoBooks says that the configuration gives the books no place.
var ErrNoBooks = errors.New("this gateway has no usage store: set node.data_dir or usage.postgres")

// opening is one attempt to open the books.
type opening struct {
	done  chan struct{}
	books usage.Books
	err   error
}

// Books returns the books, and opens them if necessary. The recorder closes them.
func (r *Recorder) Books() (usage.Books, error) {
	if r.options.OpenBooks == nil {
		return nil, ErrNoBooks
	}
	r.mu.Lock()
	o := r.opening.Load()
	if o == nil {
		o = &opening{done: make(chan struct{})}
		if r.life.Err() == nil {
			r.opening.Store(o)
			go r.open(o) // closeBooks waits for it
		}
	}
	r.mu.Unlock()
	select {
	case <-o.done:
		return o.books, o.err
	case <-r.life.Done():
		return nil, errors.New("the gateway is stopping")
	case <-time.After(openPatience):
		return nil, errors.New("the usage store is still opening: its disk is slow or not responding")
	}
}

func (r *Recorder) open(o *opening) {
	defer close(o.done)
	if o.books, o.err = r.options.OpenBooks(); o.err != nil {
		o.books = nil
		r.opening.Store(nil)
	}
}

func (r *Recorder) closeBooks() {
	if o := r.opening.Load(); o != nil {
		if <-o.done; o.err == nil {
			_ = o.books.Close() // what they took is durable already
		}
	}
}

// Sync returns when the books have every request that this gateway has finished, or says why they don't.
func (r *Recorder) Sync(ctx context.Context) error {
	if r.books == nil {
		return ErrNoBooks
	}
	r.flush(false)
	select {
	case <-r.journal.Loaded():
		return r.books.sync(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// BooksStats returns the state of the delivery to the books.
func (r *Recorder) BooksStats() telemetry.SinkStats {
	if r.books == nil {
		return telemetry.SinkStats{}
	}
	return r.books.stats()
}

func (r *Recorder) sendToBooks(ctx context.Context, from *journal.Reader, entries []journal.Entry) (*journal.Entry, error) {
	books, err := r.Books()
	if err != nil {
		return nil, err
	}
	more, _ := from.After(entries[len(entries)-1]) // the end of a file need not cost a transaction; the next Read reports an error
	entries = append(entries, more...)
	return &entries[len(entries)-1], send(ctx, books, entries)
}

// fold folds the books at the start, and then every hour.
func (r *Recorder) fold() {
	for wait := time.Duration(0); backoff.Sleep(r.running, wait); {
		retrying := wait == foldRetry
		if wait = foldEvery; !r.options.HasBooks() {
			continue
		}
		books, err := r.Books()
		if err == nil {
			ctx, cancel := context.WithTimeout(r.running, foldEvery)
			err = books.Fold(ctx, time.Now())
			cancel()
		}
		if err != nil && r.running.Err() == nil {
			if wait = foldRetry; !retrying {
				r.log.Warn("cannot roll up old usage in the usage store; retrying every minute", "error", err)
			}
		}
	}
}

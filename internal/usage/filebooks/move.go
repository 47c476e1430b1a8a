package filebooks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// MoveTo returns books that stand for target. Their first calls carry the history in dir/usage.db over, if there is any, and fail until it is there.
// The file is renamed and kept.
func MoveTo(dir string, target books.Importer) usage.Books {
	return &mover{Importer: target, path: filepath.Join(dir, fileName), turn: make(chan struct{}, 1)}
}

type mover struct {
	books.Importer
	path string
	turn chan struct{} // holds a token during the move, and guards done
	done bool
}

func (m *mover) Take(ctx context.Context, records []usage.Record) error {
	if err := m.finish(ctx); err != nil {
		return err
	}
	return m.Importer.Take(ctx, records)
}

func (m *mover) Query(ctx context.Context, q usage.Query) ([]usage.Sum, error) {
	if err := m.finish(ctx); err != nil {
		return nil, err
	}
	return m.Importer.Query(ctx, q)
}

func (m *mover) Fold(ctx context.Context, now time.Time) error {
	if err := m.finish(ctx); err != nil {
		return err
	}
	return m.Importer.Fold(ctx, now)
}

// Held implements books.Inventory, if the target does.
func (m *mover) Held(ctx context.Context, names ...string) (books.Journals, error) {
	target, ok := m.Importer.(books.Inventory)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	if err := m.finish(ctx); err != nil {
		return nil, err
	}
	return target.Held(ctx, names...)
}

func (m *mover) finish(ctx context.Context) error {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return fmt.Errorf("waiting for the usage history in %s to be migrated: %w", m.path, ctx.Err())
	}
	for !m.done {
		if err := m.step(ctx); err != nil {
			return fmt.Errorf("importing the history in %s: %w", m.path, err)
		}
	}
	return nil
}

// step renames the file before it imports it, so that a half-imported file never changes.
func (m *mover) step(ctx context.Context) error {
	switch moving := m.path + ".moving"; {
	case exists(moving):
		err := export(ctx, moving, m.Importer.Import)
		if errors.Is(err, books.ErrOverlap) {
			err = fmt.Errorf("%w: move the file aside", err)
		}
		if err != nil {
			return fmt.Errorf("renamed to %s: %w", filepath.Base(moving), err)
		}
		return os.Rename(moving, m.path+".moved-"+time.Now().UTC().Format("20060102T150405.000"))
	case exists(m.path):
		if _, err := m.ID(ctx); err != nil { // a wrong connection string leaves the file alone
			return err
		}
		file, err := openFile(m.path) // no other gateway may be using it
		if err != nil {
			return err
		}
		return errors.Join(os.Rename(m.path, moving), file.Close())
	}
	m.done = true
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

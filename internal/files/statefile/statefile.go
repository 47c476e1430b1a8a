// Package statefile loads and saves the small files in which a gateway keeps its state. It knows nothing of their formats.
//
// A reader sees the old content or the new, never a mix. Only the owner can read the files. Writes to one path must not overlap.
package statefile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Load passes the file's content to decode, and returns its error. A missing file is no error, and decode is not called.
func Load(path string, decode func(content []byte) error) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return decode(content)
}

// SetAside adds suffix to the name of an unusable file, so that the next save does not destroy it.
// It returns cause, joined with the error of the rename.
func SetAside(path, suffix string, cause error) error {
	return errors.Join(cause, os.Rename(path, path+suffix))
}

// Replace writes and syncs a file, and creates its directory if needed. After an error the file has its old content.
func Replace(path string, content []byte) error { return ReplaceFrom(path, writing(content)) }

// ReplaceFrom is Replace for content that is too large to hold in memory.
func ReplaceFrom(path string, content func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return write(path, content, (*os.File).Sync)
}

// ReplaceUnsynced is Replace for content that may be lost in a power failure. The directory must exist.
func ReplaceUnsynced(path string, content []byte) error {
	return write(path, writing(content), func(*os.File) error { return nil })
}

func writing(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

func write(path string, content func(io.Writer) error, sync func(*os.File) error) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := cmp.Or(content(f), sync(f), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

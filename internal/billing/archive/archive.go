// Package archive carries the usage and the closed months in a data directory to another gateway, as a tar archive.
// The archive has no secrets, and nothing but plain files with known names.
package archive

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"weir/internal/files/filelock"
)

const (
	storeFile = "usage.db"
	maxFiles  = 200_000
	maxBytes  = 64 << 30 // of all files; a sparse file is larger than its part of the archive
	maxOther  = 64 << 20 // of a file other than the store, because those are read whole
)

// patterns find the files of a data directory. The journal's cursors stay behind, so that all its records are read.
var patterns = []string{storeFile, storeFile + ".moving", "usage-gateways.json", "usage-runs/*", "usage-journal/*/*", "invoices/*"}

// carried matches the names in an archive.
var carried = regexp.MustCompile(`^(usage\.db(\.moving)?|usage-gateways\.json|usage-runs/(ledger\.json|[\w-]+\.run)|` +
	`usage-journal/[\w-]+/\d+\.log|invoices/[\w-]+\.jsonl\.gz)$`)

// List returns the names of the files that hold usage. It fails if there are none, or if a gateway has one of them open.
func List(dataDir string) (names []string, err error) {
	if _, err := os.ReadDir(dataDir); err != nil {
		return nil, err
	}
	for _, pattern := range patterns {
		found, err := fs.Glob(os.DirFS(dataDir), pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range found {
			if filelock.Held(filepath.Join(dataDir, name)) {
				return nil, fmt.Errorf("a gateway is running on %s: stop it first, or let it join the cluster", dataDir)
			}
			if carried.MatchString(name) {
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no %s, usage-journal or usage-runs: specify a gateway's node.data_dir", dataDir, storeFile)
	}
	return names, nil
}

// Write writes the archive of some files that List has found. It changes nothing in dataDir.
func Write(w io.Writer, dataDir string, names []string) error {
	archive := tar.NewWriter(w)
	for _, name := range names {
		if err := add(archive, dataDir, name); err != nil {
			return err
		}
	}
	return archive.Close()
}

func add(archive *tar.Writer, dataDir, name string) error {
	f, err := os.Open(filepath.Join(dataDir, name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: name, Size: info.Size(), Mode: 0o600}); err != nil {
		return err
	}
	_, err = io.CopyN(archive, f, info.Size())
	return err
}

// ErrInvalid marks an archive that can't be read.
var ErrInvalid = errors.New("the request body is not a tar archive of usage files from a data directory")

// Extract unpacks an archive into an empty directory. It skips files with other names, and calls a half-moved store usage.db.
func Extract(r io.Reader, dir string) error {
	archive := tar.NewReader(r)
	room := int64(maxBytes)
	for files := 0; files <= maxFiles; {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF) && files > 0:
			return nil
		case errors.Is(err, io.EOF):
			return fmt.Errorf("%w: the archive contains no usage data", ErrInvalid)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		name := filepath.ToSlash(filepath.Clean(h.Name))
		if h.Typeflag != tar.TypeReg || !carried.MatchString(name) {
			continue
		}
		if name == storeFile+".moving" {
			name = storeFile
		}
		if h.Size > room {
			return fmt.Errorf("%w: the archive's files are larger than the limit of %d GiB", ErrInvalid, maxBytes>>30)
		}
		if h.Size > maxOther && name != storeFile {
			return fmt.Errorf("%w: %s is larger than the limit of %d MiB", ErrInvalid, name, maxOther>>20)
		}
		room -= h.Size
		if err := create(filepath.Join(dir, name), archive); err != nil {
			return err
		}
		files++
	}
	return fmt.Errorf("%w: the archive has more than %d files", ErrInvalid, maxFiles)
}

func create(path string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: the archive contains %s twice", ErrInvalid, filepath.Base(path))
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err != nil && !errors.As(err, new(*fs.PathError)) {
		err = fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return errors.Join(err, f.Close())
}

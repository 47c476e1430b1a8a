package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"weir/internal/base/system"
	"weir/internal/files/filelock"
)

// Secret returns the 16 bytes in dir/secret. If the file is missing, it is created atomically (0600, dir 0700) from fresh, which
// should be random. Concurrent callers and processes all get the same secret. A file of another length is an error and is left
// alone. Record keys are hashed with the secret, so they are useless without it.
func Secret(dir string, fresh [16]byte) (secret [16]byte, err error) {
	if dir == "" {
		return secret, errors.New("reading the gateway's secret: no directory given")
	}
	path := filepath.Join(dir, "secret")
	secret, err = readSecret(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err = makeSecret(dir, path, fresh); err == nil {
			secret, err = readSecret(path)
		}
	}
	if err != nil {
		return secret, fmt.Errorf("reading the gateway's secret: %w", err)
	}
	return secret, nil
}

func readSecret(path string) (secret [16]byte, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return secret, err
	}
	if !info.Mode().IsRegular() || info.Size() != int64(len(secret)) {
		return secret, fmt.Errorf("%s is not a %d-byte file: restore it, or remove it and restart the gateway; "+
			"removing it preserves the usage counters in %s, and the gateway will report if anything else needs the old secret", path, len(secret), fileName)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return secret, err
	}
	copy(secret[:], b)
	return secret, nil
}

// makeSecret makes the file at path, unless it is there. The lock is that of the temporary file: who waited for it finds
// that it has got the final name, and changes nothing.
func makeSecret(dir, path string, secret [16]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := filelock.Open(path+".new", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := lock(f); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	if _, err := os.Stat(path); err == nil {
		os.Remove(path + ".new") //nolint:errcheck // others who still open it will come to this line too
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := f.Truncate(0); err != nil { // what a crash has left
		return err
	}
	if _, err := f.WriteAt(secret[:], 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return system.SyncDir(dir)
}

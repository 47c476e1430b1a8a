// Package filewatch follows files that are replaced while weir runs: the configuration, certificates, roots, key sets
// and secrets.
//
// It has two forms. A [Watcher] runs in a goroutine and reports changes. A [Value] has no goroutine: it checks its
// files when it is used, which suits what only a handshake needs.
//
// Both open files by path and compare their content. So they see a rename, the swapped ..data link of a Kubernetes
// volume, and a write that keeps size and modification time. Pipes and devices are never read a second time.
package filewatch

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"sync"
)

// MaxSize is the size limit of a followed file, in bytes.
const MaxSize = 64 << 20

var errTooLarge = fmt.Errorf("the file is larger than %d MiB", MaxSize>>20)

// Read returns a file's content. Errors start with kind, such as "certificate", and say what to do.
func Read(kind, path string) ([]byte, error) {
	if path == "" {
		return nil, fmt.Errorf("%s file is not specified", kind)
	}
	data, err := readBounded(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s file %s does not exist: check the path", kind, path)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%s file %s is not readable: give this user read permission", kind, path)
	case err != nil:
		return nil, fmt.Errorf("%s file %s: %w", kind, path, err)
	}
	return data, nil
}

func readBounded(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err == nil && len(data) > MaxSize {
		return nil, errTooLarge
	}
	return data, err
}

// IsStream reports whether path is a pipe or a device, which can be read only once.
func IsStream(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// version identifies a file at one moment. It holds no content, which may be secret.
type version struct {
	info     os.FileInfo // nil if the file is missing, a stream or a directory
	readable bool
	sum      uint64
	err      error // error of reading it
}

var seed = maphash.MakeSeed()

func versionOf(path string) version {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return versionOfDir(path)
	}
	if err != nil || !info.Mode().IsRegular() {
		return version{}
	}
	sum, err := hashFile(path)
	return version{info: info, readable: err == nil, sum: sum, err: err}
}

// Stamp identifies a file's content and permissions at one moment. Stamps of one process can be compared with ==.
type Stamp struct {
	mode     fs.FileMode // 0 unless it is a regular file
	readable bool
	isEmpty  bool
	sum      uint64
}

// IsEmpty reports whether it is a file without content.
func (s Stamp) IsEmpty() bool { return s.isEmpty }

// StampOf returns the stamp of a file or directory, which need not exist.
func StampOf(path string) Stamp {
	v := versionOf(path)
	s := Stamp{readable: v.readable, sum: v.sum}
	if v.info != nil {
		s.mode = v.info.Mode()
		s.isEmpty = v.info.Size() == 0
	}
	return s
}

var hashBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// hashFile reads a file in pieces, because large ones are polled too.
func hashFile(path string) (sum uint64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	buffer := hashBuffers.Get().(*[32 << 10]byte)
	defer hashBuffers.Put(buffer)
	var h maphash.Hash
	h.SetSeed(seed)
	size, err := io.CopyBuffer(&h, io.LimitReader(f, MaxSize+1), buffer[:])
	if err != nil {
		return 0, err
	}
	if size > MaxSize {
		return 0, errTooLarge
	}
	return h.Sum64(), nil
}

// versionOfDir takes the names in a directory as its content.
func versionOfDir(path string) version {
	entries, err := os.ReadDir(path)
	var names []byte
	for _, entry := range entries {
		names = append(append(names, entry.Name()...), 0)
	}
	return version{readable: err == nil, sum: maphash.Bytes(seed, names), err: err}
}

func versionsOf(paths []string) []version {
	versions := make([]version, len(paths))
	for i, path := range paths {
		versions[i] = versionOf(path)
	}
	return versions
}

func sameContent(a, b version) bool { return a.readable == b.readable && a.sum == b.sum }

// sameVersion also tells apart a file that was touched, or replaced by an equal one.
func sameVersion(a, b version) bool {
	if a.info == nil || b.info == nil {
		return a.info == nil && b.info == nil && sameContent(a, b)
	}
	return sameContent(a, b) && SameFile(a.info, b.info) && a.info.Mode() == b.info.Mode()
}

// SameFile reports whether a and b describe one file with the same size and modification time. It is false for nil.
func SameFile(a, b os.FileInfo) bool {
	return a != nil && b != nil && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

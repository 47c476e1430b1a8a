package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// ErrTooLarge marks input beyond its limit.
var ErrTooLarge = errors.New("larger than the limit")

// ReadAll returns the undecoded content of r. If that exceeds limit bytes, the error wraps ErrTooLarge and names the limit.
// A regular file is refused by its size, without being read.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	var content bytes.Buffer
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			if info.Size() > limit {
				return nil, tooLarge(limit)
			}
			content.Grow(int(info.Size()) + bytes.MinRead)
			r = io.LimitReader(r, limit+1) // it may grow
			_, err := content.ReadFrom(r)
			return within(content.Bytes(), limit, err)
		}
	}
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	return within(data, limit, err)
}

func within(data []byte, limit int64, err error) ([]byte, error) {
	switch {
	case err != nil:
		return nil, err
	case int64(len(data)) > limit:
		return nil, tooLarge(limit)
	}
	return data, nil
}

// ReadFile is [ReadAll] for the file at path, which may be a pipe. Its errors name the file.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	data, err := ReadAll(f, limit)
	if errors.Is(err, ErrTooLarge) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, err
}

func tooLarge(limit int64) error { return fmt.Errorf("%w of %s", ErrTooLarge, FormatSize(limit)) }

// FormatSize writes a number of bytes in the largest binary unit that divides it, such as 16 MiB.
func FormatSize(n int64) string {
	units := []string{"bytes", "KiB", "MiB", "GiB"}
	for len(units) > 1 && n > 0 && n%1024 == 0 {
		n /= 1024
		units = units[1:]
	}
	return fmt.Sprintf("%d %s", n, units[0])
}

package compress

import (
	"bufio"
	"bytes"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Unpack returns the content of a gzip or zstd file, which it recognises by its first bytes. Other data passes unchanged.
// It does not bound the content's size, so it is not for request bodies.
func Unpack(file io.Reader) (io.ReadCloser, error) {
	r := bufio.NewReaderSize(file, 64<<10)
	magic, err := r.Peek(4)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		return gzip.NewReader(r)
	case string(magic) == "\x28\xb5\x2f\xfd", bytes.HasSuffix(magic, []byte("\x2a\x4d\x18")): // pzstd starts with a skippable frame
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return io.NopCloser(r), nil
}

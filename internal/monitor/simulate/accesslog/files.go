package accesslog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/files/textfile"
)

// expand returns the files that names, globs and directories stand for.
func expand(patterns []string) (files []string, err error) {
	for _, pattern := range patterns {
		glob := pattern
		if info, err := os.Stat(pattern); pattern == "-" || err == nil && !info.IsDir() {
			files = append(files, pattern)
			continue
		} else if err == nil {
			glob = filepath.Join(pattern, "[^.]*")
		} else if errors.Is(err, os.ErrPermission) {
			return nil, err
		}
		matches, err := filepath.Glob(glob)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pattern, err)
		}
		had := len(files)
		for _, name := range matches {
			if info, err := os.Stat(name); err != nil || !info.IsDir() {
				files = append(files, name)
			}
		}
		if len(files) == had {
			return nil, fmt.Errorf("no file matches %s", pattern)
		}
	}
	return files, nil
}

// salvage ends a stream at its first error and keeps the error, so that the lines before it count.
type salvage struct {
	from io.Reader
	err  error
}

func (s *salvage) Read(b []byte) (n int, _ error) {
	if s.err != nil {
		return 0, io.EOF
	}
	n, s.err = s.from.Read(b)
	return n, nil
}

// unpackers names the tools for the archives that weir does not read, by the archives' first bytes.
var unpackers = map[string]string{"BZh": "bzcat", "\xfd7zXZ": "xzcat", "PK\x03\x04": "unzip -p", "\x04\x22\x4d\x18": "lz4cat"}

// asText makes r deliver UTF-8 with line feeds, and returns a view of its start. Text that needs converting is held in memory.
func asText(r *bufio.Reader) ([]byte, error) {
	head, _ := r.Peek(r.Size())
	for hasPrefix(head, "\x00\x00\x00\x00") { // logrotate's copytruncate can leave a hole
		_, _ = r.Discard(len(head) - len(bytes.TrimLeft(head, "\x00")))
		head, _ = r.Peek(r.Size())
	}
	for magic, tool := range unpackers {
		if hasPrefix(head, magic) {
			return nil, fmt.Errorf("weir can decompress only gzip and zstd: pipe the file through %s, and pass --log -", tool)
		}
	}
	onlyCR := bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0
	if !onlyCR && bytes.IndexByte(head[:min(4, len(head))], 0) < 0 {
		return head, nil
	}
	all, _ := io.ReadAll(r) // salvage keeps the error
	all, err := textfile.Decode(all)
	if onlyCR {
		all = bytes.ReplaceAll(all, []byte("\r"), []byte("\n"))
	}
	r.Reset(bytes.NewReader(all))
	head, _ = r.Peek(r.Size())
	return head, err
}

// trim removes the line end, and the byte order mark that joining files leaves.
func trim(line []byte) []byte {
	for len(line) > 0 && line[len(line)-1] <= ' ' && line[len(line)-1] != '\t' {
		line = line[:len(line)-1]
	}
	if len(line) > 0 && (line[0] == 0xef || line[0] <= ' ') {
		return bytes.TrimLeft(line, "\ufeff\x00 ")
	}
	return line
}

// excerpt returns the start of a line, without what a terminal would act on.
func excerpt(line []byte) string {
	return printable.Cut(strings.Map(func(r rune) rune {
		switch {
		case r == '\t':
			return ' '
		case r < ' ':
			return '?'
		}
		return r
	}, string(line[:min(len(line), 1000)])), 240)
}

package accesslog

import (
	"bufio"
	"bytes"
	"errors"
)

// A wrapper finds what a container runtime has put around a line. The text is a part if the runtime has split a long line.
// It may be appended to scratch.
type wrapper func(line, scratch []byte) (text []byte, stderr, whole, ok bool)

// wrapperOf returns the wrapper around most of the lines, or nil.
func wrapperOf(lines [][]byte) wrapper {
	lines = lines[:min(len(lines), sampleLines)]
	for _, unwrap := range []wrapper{docker, cri} {
		wrapped := 0
		for _, line := range lines {
			if _, _, _, ok := unwrap(line, nil); ok {
				wrapped++
			}
		}
		if 2*wrapped > len(lines) {
			return unwrap
		}
	}
	return nil
}

// docker reads a line of Docker's json-file driver: {"log":"text\n","stream":"stdout","time":"…"}.
func docker(line, scratch []byte) (text []byte, stderr, whole, ok bool) {
	start := skipBlanks(line, len(`{"log":`))
	if !hasPrefix(line, `{"log":`) || byteAt(line, start) != '"' {
		return nil, false, false, false
	}
	end := stringEnd(line, start)
	if end < 0 {
		return nil, false, false, false
	}
	_, stream, ok := bytes.Cut(line[end:], []byte(`"stream":`))
	text, whole = bytes.CutSuffix(unescape(scratch, line[start+1:end-1], '\\'), []byte("\n"))
	return text, hasPrefix(bytes.TrimLeft(stream, " "), `"stderr`), whole, ok
}

// cri reads a line of containerd or CRI-O: a time, the stream, F or P for a whole line or a part, and the text.
func cri(line, _ []byte) (text []byte, stderr, whole, ok bool) {
	rest := after(line, ' ')
	stderr = hasPrefix(rest, "stderr ")
	if !isISOTime(line) || !stderr && !hasPrefix(rest, "stdout ") {
		return nil, false, false, false
	}
	rest = after(rest, ' ')
	tag := before(before(rest, ' '), ':')
	return after(rest, ' '), stderr, string(tag) == "F", string(tag) == "F" || string(tag) == "P"
}

// stderrEnd ends the lines from stderr. Those that are no requests are the program's own messages.
const stderrEnd = "\x01\n"

// unwrapped is a log without its wrappers. Lines without one pass as they are.
type unwrapped struct {
	from    *bufio.Reader
	unwrap  wrapper
	parts   [2][]byte // of the line that stdout and stderr have begun
	scratch []byte
	ready   []byte
}

func (u *unwrapped) Read(b []byte) (int, error) {
	for len(u.ready) == 0 {
		line, err := u.from.ReadSlice('\n')
		if len(line) == 0 {
			return 0, err
		}
		u.ready = line
		if !errors.Is(err, bufio.ErrBufferFull) {
			u.take(line)
		}
	}
	n := copy(b, u.ready)
	u.ready = u.ready[n:]
	return n, nil
}

// take makes a line's text ready, or keeps it until its last part.
func (u *unwrapped) take(line []byte) {
	if cap(u.scratch) < len(line) {
		u.scratch = make([]byte, 0, 2*len(line))
	}
	bare := bytes.TrimPrefix(bytes.TrimRight(line, "\r\n"), []byte("\ufeff"))
	text, stderr, whole, ok := u.unwrap(bare, u.scratch)
	if !ok {
		return
	}
	parts := &u.parts[0]
	if stderr {
		parts = &u.parts[1]
	}
	if len(*parts) <= bufferSize { // anything longer is refused as a whole
		*parts = append(*parts, text...)
	}
	u.ready = nil
	if whole {
		end := "\n"
		if stderr {
			end = stderrEnd
		}
		u.ready = append(*parts, end...)
		*parts = u.ready[:0]
	}
}

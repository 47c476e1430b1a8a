package accesslog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"weir/internal/net/compress"
)

const (
	bufferSize  = 1 << 20 // the longest line, and how much of a file detection sees
	maxExamples = 5
)

// reader is one call of Read.
type reader struct {
	Summary
	options  *Options
	each     func(*Record)
	buffer   *bufio.Reader
	doubts   doubts
	starts   map[uint64]*original // by the hash of a file's first buffer
	unmapped map[string]string    // the part of Options.Map that no file has had a column for
	format   *Format              // of the last file
}

// original is the first file that started with certain bytes.
type original struct {
	name  string
	lines int
}

// Read calls each for every request in the files that the patterns name: files, globs, directories, or "-" for standard input.
// It is an error if a file's format is unknown, or if there are no requests at all. A damaged file counts up to the damage.
func Read(patterns []string, o Options, each func(*Record)) (*Summary, error) {
	files, err := expand(patterns)
	if err != nil {
		return nil, err
	}
	r := reader{options: &o, each: each, buffer: bufio.NewReaderSize(nil, bufferSize), starts: map[uint64]*original{}, unmapped: maps.Clone(o.Map)}
	r.doubts = doubts{summary: &r.Summary, landmarks: map[uint64]int32{}}
	for _, name := range files {
		if err := r.file(name); err != nil {
			return nil, err
		}
	}
	if r.Requests == 0 {
		reason := "specify an access log"
		if len(r.Warnings) > 0 {
			reason = r.Warnings[0].Text
		}
		return nil, fmt.Errorf("no requests in %s: %s", strings.Join(patterns, ", "), reason)
	}
	if err := r.checkMap(); err != nil {
		return nil, err
	}
	r.doubts.finish()
	summary := r.Summary // a copy lets the buffer go
	return &summary, nil
}

func (r *reader) file(name string) error {
	if name == "-" {
		if r.options.Stdin == nil {
			r.options.Stdin = os.Stdin
		}
		return r.stream("standard input", r.options.Stdin)
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	return r.stream(name, file)
}

func (r *reader) stream(name string, packed io.Reader) error {
	content, err := compress.Unpack(packed)
	if err == nil {
		defer content.Close()
	}
	source := &salvage{content, err}
	r.buffer.Reset(source)
	head, err := asText(r.buffer)
	text := r.buffer
	if unwrap := wrapperOf(linesOf(head)); unwrap != nil {
		text = bufio.NewReaderSize(&unwrapped{from: r.buffer, unwrap: unwrap}, bufferSize)
		head, _ = text.Peek(bufferSize) // salvage keeps the error
	}
	if err == nil && len(head) == bufferSize && bytes.IndexByte(head, '\n') < 0 {
		err = errors.New("the first line is longer than the limit of 1 MiB")
	}
	var f *Format
	if err == nil {
		f, err = detect(linesOf(head), r.options)
	}
	if err == nil {
		if err := r.begin(name, f); err != nil {
			return err
		}
		if err := r.lines(name, text, maphash.Bytes(seed, head), source); err != nil {
			return err
		}
	}
	if source.err != nil && source.err != io.EOF {
		r.doubts.warn("truncated", "%s is truncated or damaged (%v): only the lines before that point are counted", name, source.err)
	} else if err != nil && !errors.Is(err, errNoRequests) {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func linesOf(head []byte) (lines [][]byte) {
	lines = make([][]byte, 0, bytes.Count(head, []byte("\n"))+1)
	for line := range bytes.Lines(head) {
		if line = trim(line); len(line) > 0 {
			lines = append(lines, line)
		}
	}
	return lines
}

func (r *reader) begin(name string, f *Format) error {
	if r.format = f; !f.Open {
		if err := r.checkMap(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if r.options.Begin == nil {
		return nil
	}
	return r.options.Begin(name, f)
}

// checkMap reports a column of Options.Map that no file has had so far.
func (r *reader) checkMap() error {
	maps.DeleteFunc(r.unmapped, func(_, column string) bool { return r.format.named(column) != nil })
	if len(r.unmapped) == 0 {
		return nil
	}
	field := slices.Min(slices.Collect(maps.Keys(r.unmapped)))
	return fmt.Errorf("--map %s=%s: the log has no such column; it has %s", field, r.unmapped[field], r.format.names())
}

// lines reads a file in the format that begin got. It skips the lines that a file with the same start has delivered.
func (r *reader) lines(name string, text *bufio.Reader, start uint64, source *salvage) error {
	f := r.format
	first := r.starts[start]
	if first == nil {
		first = &original{name: name}
		r.starts[start] = first
	} else {
		r.doubts.warn("repeated", "%s is a copy of %s: repeated lines are counted only once", name, first.name)
	}
	record := Record{format: f}
	had, number, inTitle := r.Requests, 0, f.header != ""
	r.doubts.file, r.doubts.names = fileDoubts{name: name}, append(r.doubts.names, name)
	for {
		raw, err := text.ReadSlice('\n')
		if len(raw) == 0 || err == io.EOF && source.err != io.EOF {
			break
		}
		for err == bufio.ErrBufferFull {
			raw = []byte("(a line of more than 1 MiB)")
			_, err = text.ReadSlice('\n')
		}
		line := trim(raw)
		inTitle = inTitle && string(line) != f.header
		if next := f.changedBy(line); next != nil && !inTitle {
			if err := r.begin(name, next); err != nil {
				return err
			}
			f, record.format = next, next
		}
		if number++; number <= first.lines || len(line) == 0 {
			continue
		}
		switch result := f.parse(line, &record); {
		case result == request && line[0] != '#':
			r.Requests++
			r.doubts.observe(f, line, record.Time)
			r.countFlaws(f, name, number)
			r.each(&record)
		case hasPrefix(raw, ` "`) && f.pattern != nil:
			r.Continued++
		case result == other, inTitle, string(line) == f.header, isNoise(line), bytes.HasSuffix(raw, []byte(stderrEnd)):
			r.Other++
		default:
			if r.Unread++; len(r.Examples) < maxExamples {
				r.Examples = append(r.Examples, Example{name, number, f.example(line)})
			}
		}
	}
	first.lines = max(first.lines, number)
	r.Files = append(r.Files, File{name, f.Name, r.Requests - had})
	r.doubts.finishFile(f, r.Requests-had)
	_ = r.checkMap() // a later JSON file may still have the column
	return nil
}

// noise matches comments, empty rows, and the messages that nginx, Apache, Envoy and weir write to the same stream in a container.
var noise = regexp.MustCompile(`^(?:#|[\s,;"\[\]]*$|\d{4}/\d\d/\d\d [\d:]{8} \[[a-z]+\]|/docker-entrypoint|\[\w{3} \w{3} [^\]]+\] \[|\[[^\]]+\]\[\d+\]\[|time=\S+ level=)`)

func isNoise(line []byte) bool { return noise.Match(line[:min(len(line), 80)]) }

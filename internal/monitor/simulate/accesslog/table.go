package accesslog

import (
	"bytes"
	"strings"
	"time"
)

const w3cHeader = "#Fields:"

// newTable returns the format of a table with this header: CSV with any usual separator, or W3C's "#Fields:". It returns nil
// if the header names no time.
func newTable(header []byte, separator byte, o *Options) *Format {
	f := newFormat("csv", '"', o)
	names := splitRow(nil, bytes.TrimLeft(header, "# "), separator)
	fields, w3c := bytes.CutPrefix(header, []byte(w3cHeader))
	if w3c {
		f.Name, f.mark, f.ends, f.clock.location = "cloudfront", '%', true, time.UTC
		names = bytes.Fields(fields)
	}
	if separator == ' ' {
		if !w3c {
			return nil
		}
		f.Name, f.mark = "w3c", '+'
		f.wholeMS = true // the standard has seconds with a fraction, and IIS has milliseconds
	}
	if len(names) > maxMembers {
		return nil
	}
	for _, name := range names {
		f.addCell(strings.TrimSpace(string(name)))
	}
	if !f.Has(Time) && !f.Has(date) {
		return nil
	}
	f.header, f.separator = string(header), separator
	f.numbers.semicolons = separator == ';'
	var row [][]byte
	f.split = func(line []byte) bool {
		row = splitRow(row[:0], line, separator)
		for len(row) > len(f.cells) && len(row[len(row)-1]) == 0 {
			row = row[:len(row)-1]
		}
		clear(f.cells[copy(f.cells, row):])
		return len(row) <= len(f.cells) // more cells mean that values have shifted
	}
	return f
}

// changedBy returns the format that a W3C log has from this line on, or nil if it stays. IIS writes a header whenever it starts.
func (f *Format) changedBy(line []byte) *Format {
	if !hasPrefix(line, w3cHeader) || !strings.HasPrefix(f.header, w3cHeader) || string(line) == f.header {
		return nil
	}
	return newTable(line, f.separator, f.options)
}

// splitRow appends a row's cells to the empty row, without their quotes. A misplaced quote gives no cells.
func splitRow(row [][]byte, b []byte, separator byte) [][]byte {
	for {
		cell := before(b, separator)
		if trimmed := bytes.TrimSpace(cell); byteAt(trimmed, 0) == '"' {
			b = after(b, '"')
			end := len(before(b, '"'))
			for byteAt(b, end+1) == '"' {
				end += 2 + len(before(b[end+2:], '"'))
			}
			if end == len(b) {
				return row[:0]
			}
			row, b = append(row, bytes.TrimSpace(b[:end])), b[end:]
			if cell = before(b, separator); len(bytes.TrimSpace(cell)) > 1 {
				return row[:0]
			}
		} else {
			row = append(row, trimmed)
		}
		if len(cell) == len(b) {
			return row
		}
		b = b[len(cell)+1:]
	}
}

// Package addrlist reads files of addresses, and puts their content into the lists that name them. Each file is parsed once, and
// equal lists share one result.
package addrlist

import (
	"fmt"
	"strings"

	"weir/internal/net/iprange"
)

// Prefix marks an item of a list that names a file of addresses.
const Prefix = "file:"

// File is a parsed file, which has one address or range on each line.
type File struct {
	Name      string
	Addresses []string
	lines     []int32 // It has the line of each address.
}

// Problem says why a file is invalid.
type Problem struct {
	Line    int // of the first invalid line
	Message string
}

// Parse returns a file's addresses, or one problem for all its invalid lines. The message doesn't quote the file, which may be
// the wrong one and hold secrets.
func Parse(name, text string) (*File, *Problem) {
	f := &File{Name: name}
	var first *Problem
	var number, invalid int
	for line := range strings.Lines(text) {
		number++
		if comment := strings.IndexAny(line, "#;"); comment >= 0 {
			line = line[:comment]
		}
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		prefix, err := iprange.Parse(line)
		if err == nil {
			f.Addresses = append(f.Addresses, line)
			f.lines = append(f.lines, int32(number))
			continue
		}
		invalid++
		if first == nil {
			first = &Problem{Line: number, Message: "this line is not a valid address or range: use one such as 203.0.113.7 or 2001:db8::/32"}
			if prefix.IsValid() {
				first.Message = err.Error()
			}
		}
	}

	switch start := strings.TrimSpace(text); {
	case first == nil:
		return f, nil
	case len(f.Addresses) == 0 && (start[0] == '{' || start[0] == '['):
		first.Message = "the file looks like JSON, which is not supported: list one address or range per line"
	case invalid > 1:
		first.Message += fmt.Sprintf(" (%d of %d lines are invalid)", invalid, invalid+len(f.Addresses))
	}
	return nil, first
}

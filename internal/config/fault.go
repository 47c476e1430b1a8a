package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/internal/base/suggest"
	"weir/internal/config/faulttext"
	"weir/internal/config/yamltree"
)

// MaxFaults bounds how many faults one file is told about; a file with more is not of this format.
const MaxFaults = 1000

// maxExtraFaults is MaxFaults for a text of the API.
const maxExtraFaults = 100

// Fault is one mistake in a configuration.
type Fault struct {
	File    string `json:"file,omitempty"` // or the flag or variable that gave the value
	Line    int    `json:"line,omitempty"` // from 1; 0 if the value is not in a file
	Col     int    `json:"col,omitempty"`  // from 1, in characters
	Path    string `json:"path,omitempty"` // routes[2].match.path; empty for the file as a whole
	Message string `json:"message"`        // says what is wrong and what to write; starts with the path if File is set

	// Only CheckText sets these, for readers who can't edit the file.
	Problem string `json:"-"` // message without its path, line numbers and advice about the file
	Kind    string `json:"-"` // name of the error, if such readers need other advice
	Key     string `json:"-"` // route key that the error is about, if that is not Path
}

// Error returns file:line:col: message, with as much of the position as is known.
func (f Fault) Error() string {
	if f.File != "" && f.Line > 0 {
		return fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Col, f.Message)
	}
	return strings.TrimPrefix(cmp.Or(f.File, f.Path)+": "+f.Message, ": ")
}

// Faults is everything wrong with a file, in file order.
type Faults []Fault

// Error returns the faults, one a line.
func (fs Faults) Error() string {
	lines := make([]string, len(fs))
	for i, f := range fs {
		lines[i] = f.Error()
	}
	return strings.Join(lines, "\n")
}

// warnFunc records a warning about the value at path.
type warnFunc = func(path, format string, args ...any)

// faultList collects the faults of one file.
type faultList struct {
	file  string
	lines int       // of the file; 0 until they are counted
	spans fileSpans // set if the tree has nodes of other files
	list  Faults
	paths map[string]bool // that have a fault already
	body  *body           // what the text is to hold if it comes by the API; nil for a file

	review   *Review // It may be nil.
	explains bool    // whether faults get a Problem and a Kind
}

// add records a fault of the value at path. The message is one line, prefixed with the path.
func (l *faultList) add(p yamltree.Place, path, format string, args ...any) {
	if l.review.excuse(path, format, args...) {
		return
	}
	l.mark(path)
	if l.full() {
		return
	}
	if l.spans == nil && l.lines > 0 && p.Line > l.lines { // the library places what is missing at the end behind it
		p = yamltree.Place{Line: l.lines, Col: 1}
	}
	message := oneLine(format, args)
	if path != "" {
		message = path + ": " + message
	}
	file, line := l.spans.resolve(l.file, p.Line)
	fault := Fault{File: file, Line: line, Col: p.Col, Path: path, Message: message}
	if l.explains {
		fault.explain(format, args)
	}
	l.list = append(l.list, fault)
}

// addProblems records why r could not read a text.
func (l *faultList) addProblems(r *yamltree.Reader) {
	l.lines = cmp.Or(r.Lines, l.lines)
	for _, p := range r.Problems {
		l.add(p.At, "", "%s", p.Message)
	}
}

// line returns what follows the word "line" in a message: "12", or "12 of teams/a.yaml" if there are several files.
func (l *faultList) line(inTree int) string {
	if l.spans == nil {
		return strconv.Itoa(inTree)
	}
	file, line := l.spans.resolve(l.file, inTree)
	return fmt.Sprintf("%d of %s", line, file)
}

// empty says what to do about a text with nothing in it.
func (l *faultList) empty() string {
	if l.body != nil {
		return "the input is empty: " + l.body.example
	}
	return "the file is empty; add `listeners: [{name: web, address: \":8000\"}]`, or start from config.example.yaml"
}

// one says what one text holds.
func (l *faultList) one() string {
	if l.body != nil {
		return "input can contain only one " + l.body.one
	}
	return "file can contain only one configuration"
}

// full says whether no more faults are recorded.
func (l *faultList) full() bool {
	return len(l.list) >= MaxFaults || (l.body != nil && len(l.list) >= maxExtraFaults)
}

// mark makes later checks silent about path.
func (l *faultList) mark(path string) {
	if l.paths == nil {
		l.paths = map[string]bool{}
	}
	l.paths[path] = true
}

// hideSecrets passes the messages through hide. They reach logs, and the status if a reload fails.
func (l *faultList) hideSecrets(hide func(string) string) {
	for i, f := range l.list {
		if message, ok := strings.CutPrefix(f.Message, f.Path); ok {
			l.list[i].Message = f.Path + hide(message)
			l.list[i].Problem = hide(f.Problem)
		}
	}
}

// err returns the faults in file order, or nil if there are none.
func (l *faultList) err() error {
	if len(l.list) == 0 {
		return nil
	}
	order := make(map[string]int, len(l.spans))
	for i, span := range l.spans {
		order[span.name] = i
	}
	slices.SortStableFunc(l.list, func(a, b Fault) int { return cmp.Or(order[a.File]-order[b.File], a.Line-b.Line, a.Col-b.Col) })
	return l.list
}

func quote(s string) string { return faulttext.Quote(s) }

// didYouMean returns `: did you mean "x"?` for the known name nearest to name, or nothing if none is near.
func didYouMean(name string, known []string) string {
	if best := nearest(name, known); best != "" {
		return fmt.Sprintf(": did you mean %s?", best)
	}
	return ""
}

// nearest returns the known name that needs the fewest edits to be name, or "" if all need more than a third of its length.
func nearest(name string, known []string) string {
	best, least := "", max(1, min(len(name), 24)/3)+1
	if len(name) < 2 {
		return ""
	}
	for _, k := range known {
		if len(k) > len(name)+least || len(name) > len(k)+least {
			continue
		}
		d := suggest.Distance(strings.ToLower(name), strings.ToLower(k))
		if d < least || (d == 0 && best == "") {
			best, least = k, d
		}
	}
	return best
}

var proposedValue = regexp.MustCompile(`(?:^|[ (])(-?\d[^ ,)]*)`)

// body is what a text of the API is to hold.
type body struct{ one, example string }

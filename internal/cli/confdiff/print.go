package confdiff

import (
	"fmt"
	"strconv"
	"strings"

	"weir/internal/base/printable"
)

// GitHub refuses a comment of over 65,536 characters, so Markdown has these bounds.
const (
	maxSection = 12_000 // bytes
	maxLine    = 600    // characters
)

const noChanges = "No changes.\n"

type section struct {
	title  string
	lines  []string
	isDiff bool // Each line starts with +, - or ~.
}

// sections returns the parts of the report that are not empty, the most important one first.
func (r *Report) sections() (all []section) {
	var exposures, changes []string
	for _, e := range r.Exposures {
		exposures = append(exposures, e.line())
	}
	for _, c := range r.Changes {
		changes = append(changes, c.line())
	}
	for _, s := range []section{
		{title: "Requests that lose a guard or limit", lines: exposures},
		{title: "Counters that reset", lines: r.Resets},
		{title: "Settings that need a restart", lines: r.Restart},
		{title: "New warnings", lines: r.Warnings},
		{title: "Changes", lines: changes, isDiff: true},
		{title: "Values not available", lines: r.Unknown},
	} {
		if len(s.lines) > 0 {
			all = append(all, s)
		}
	}
	return all
}

func (r *Report) isEmpty() bool { return len(r.Changes)+len(r.Exposures)+len(r.Resets) == 0 }

func (e Exposure) line() string {
	if e.Accepted {
		return e.Message + " [" + e.ID + ", accepted]"
	}
	return e.Message + " [" + e.ID + "]"
}

func (c Change) line() string {
	switch {
	case c.Action == "changed":
		return fmt.Sprintf("~ %s: %s -> %s", c.Path, valueText(c.Old, c.OldAuto), valueText(c.New, c.NewAuto))
	case c.New != nil:
		return "+ " + c.Path + ": " + valueText(c.New, c.NewAuto)
	case c.Old != nil:
		return "- " + c.Path + ": " + valueText(c.Old, c.OldAuto)
	case c.Action == "added":
		return "+ " + c.Path
	}
	return "- " + c.Path
}

// valueText quotes a value only if it would be hard to see where it ends. auto is what applies if the key is auto.
func valueText(value any, auto string) string {
	text := fmt.Sprint(value)
	if auto != "" && !strings.Contains(text, "${") {
		return "auto (" + auto + ")"
	}
	if text == "" || strings.ContainsAny(text, " \t\r\n\"") {
		return strconv.Quote(text)
	}
	return text
}

// Text returns the whole report for a terminal.
func (r *Report) Text() string {
	if r.isEmpty() {
		return noChanges
	}
	var b strings.Builder
	for _, s := range r.sections() {
		fmt.Fprintf(&b, "\n%s (%d):\n", s.title, len(s.lines))
		for _, line := range s.lines {
			b.WriteString("  " + printable.Text(line) + "\n")
		}
	}
	return b.String()[1:]
}

// Markdown returns the report for a comment on a pull request. All text from the configurations is formatted as code.
func (r *Report) Markdown() string {
	if r.isEmpty() {
		return noChanges
	}
	var b strings.Builder
	for _, s := range r.sections() {
		fmt.Fprintf(&b, "\n### %s (%d)\n\n", s.title, len(s.lines))
		list, omitted := s.markdownLines()
		if s.isDiff {
			list = "```diff\n" + list + "```\n" // No line can end the block, because each starts with its sign.
		}
		b.WriteString(list)
		if omitted > 0 {
			fmt.Fprintf(&b, "\n%d more are not shown. The text and JSON formats list them all.\n", omitted)
		}
	}
	return b.String()[1:]
}

func (s section) markdownLines() (list string, omitted int) {
	var b strings.Builder
	for i, line := range s.lines {
		line = printable.Cut(line, maxLine)
		if !s.isDiff {
			line = "- " + codeSpan(line)
		}
		if b.Len()+len(line) > maxSection {
			return b.String(), len(s.lines) - i
		}
		b.WriteString(line + "\n")
	}
	return b.String(), 0
}

// codeSpan encloses a line in more backticks than it has in a row.
func codeSpan(line string) string {
	delimiter := "`"
	for strings.Contains(line, delimiter) {
		delimiter += "`"
	}
	if len(delimiter) > 1 {
		line = " " + line + " "
	}
	return delimiter + line + delimiter
}

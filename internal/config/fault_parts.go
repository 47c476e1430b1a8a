package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file separates an error from the advice and line numbers that help only the author of a file. See [CheckText].

// phrase is an argument of an error's format that carries a kind, or advice that applies only to a file.
type phrase struct {
	always   string // text for every reader
	fileOnly string // text after that, for the author of a file
	kind     string // see package faultkind
	key      string // route key that the error is about, if that is not its path
}

func (p phrase) String() string { return p.always + p.fileOnly }

// inFile returns text that helps only the author of a file.
func inFile(text string) phrase { return phrase{fileOnly: text} }

// onLine points to another line of the file.
func onLine(line string) phrase { return inFile(" on line " + line) }

// explain fills in the fields that CheckText promises.
func (f *Fault) explain(format string, args []any) {
	args = slices.Clone(args)
	for i, arg := range args {
		if p, isPhrase := arg.(phrase); isPhrase {
			args[i] = p.always
			f.Kind = cmp.Or(f.Kind, p.kind)
			f.Key = cmp.Or(f.Key, p.key)
		}
	}
	f.Problem = oneLine(format, args)
}

func oneLine(format string, args []any) string {
	return strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
}

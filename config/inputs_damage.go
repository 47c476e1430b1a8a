package config

import (
	"bytes"
	"slices"
)

// A file that has gone, or that ends early at a line's end, leaves a valid configuration. Only the previous one shows what is
// missing from it.

const (
	fileGone        = "is no longer included"
	fileCut         = "is truncated"
	fileMovedAndCut = "was renamed and truncated"
)

// damageSince says what has happened to each file that is gone or cut short.
func (in *Inputs) damageSince(previous *Inputs) map[string]string {
	var added [][]byte
	for path, now := range in.files {
		_, existed := previous.files[path]
		definesSomething := bytes.Contains(now.text, []byte("name")) // A new file may have only the usual header.
		if !existed && definesSomething {
			added = append(added, now.text)
		}
	}
	damage := map[string]string{}
	for path, was := range previous.files {
		isRemainder := func(text []byte) bool { return isTruncated(was.text, text) }
		switch now, exists := in.files[path]; {
		case !exists && slices.ContainsFunc(added, isRemainder):
			damage[path] = fileMovedAndCut
		case !exists:
			damage[path] = fileGone
		case isRemainder(now.text):
			damage[path] = fileCut
		}
	}
	return damage
}

func isTruncated(was, now []byte) bool {
	rest, isPrefix := bytes.CutPrefix(was, now)
	return isPrefix && len(bytes.TrimSpace(rest)) > 0
}

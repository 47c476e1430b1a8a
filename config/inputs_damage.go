package config

import "bytes"

// A file that has gone, or that ends early at a line's end, leaves a valid configuration. Only the previous one shows what is
// missing from it.

const (
	fileGone = "is no longer included"
	fileCut  = "is truncated"
)

// damageSince says what has happened to each file that is gone or cut short.
func (in *Inputs) damageSince(previous *Inputs) map[string]string {
	damage := map[string]string{}
	for path, was := range previous.files {
		if now, exists := in.files[path]; !exists {
			damage[path] = fileGone
		} else if isTruncated(was.text, now.text) {
			damage[path] = fileCut
		}
	}
	return damage
}

func isTruncated(was, now []byte) bool {
	rest, isPrefix := bytes.CutPrefix(was, now)
	return isPrefix && len(bytes.TrimSpace(rest)) > 0
}

package routing

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// This file works out what servers may make of a path that is passed on untouched.
//
// S3 takes such a path literally. Other servers decode separators, drop parameters, merge slashes and resolve dot segments, each in
// its own order, and several servers may stand in a row. So a reading is the result of any sequence of those steps.

// These errors refuse a path even on a route with raw_path.
var (
	ErrHiddenEscape = errors.New("path contains a % that some servers would read as part of another escape")
	ErrTooAmbiguous = errors.New("path can be read in too many ways: use fewer dot segments, backslashes and encoded slashes")
)

// RawPath is a path that an ordinary route would change or refuse. It is immutable.
type RawPath struct {
	Sent    string // This is the client's spelling.
	Literal string // This is normalized, except that dot segments and backslashes are text. A stray % is %25.

	text string // This is Sent with only valid escapes, in upper case.
}

// NewRawPath reads a path that begins with a slash. It refuses control characters and bytes that need an escape.
func NewRawPath(sent string) (p RawPath, err error) {
	if !strings.HasPrefix(sent, "/") {
		return p, route.ErrNotAbsolute
	}
	p.Sent = sent
	if p.text, err = repairEscapes(sent); err != nil {
		return p, err
	}
	p.Literal, err = normalizeLiterally(p.text)
	return p, err
}

var (
	validEscape = regexp.MustCompile(`^%[[:xdigit:]]{2}`)

	// hiddenEscape matches IIS's %u002e, and %%32%65, which is %2e after one round of decoding.
	hiddenEscape = regexp.MustCompile(`^%([uU][[:xdigit:]]{4}|([[:xdigit:]]|%3[0-9]|%[46][1-6]){2})`)
)

// repairEscapes puts escapes in upper case, and escapes each % that begins none.
func repairEscapes(path string) (string, error) {
	var b strings.Builder
	for {
		i := strings.IndexByte(path, '%')
		if i < 0 {
			return b.String() + path, nil
		}
		b.WriteString(path[:i])
		path = path[i:]
		switch start := path[:min(len(path), len("%%32%65"))]; {
		case validEscape.MatchString(start):
			b.WriteString(strings.ToUpper(path[:3]))
			path = path[3:]
		case hiddenEscape.MatchString(start):
			return "", ErrHiddenEscape
		default:
			b.WriteString("%25")
			path = path[1:]
		}
	}
}

const encodedBackslash = "%5C"

// separatorAt returns the slash or backslash, plain or encoded, that text begins with, or "".
func separatorAt(text string) string {
	for _, separator := range [...]string{"/", `\`, route.EncodedSlash, encodedBackslash} {
		if strings.HasPrefix(text, separator) {
			return separator
		}
	}
	return ""
}

// normalizeLiterally is [route.Normalize] for a server that gives dots and backslashes no meaning. text begins with a slash.
func normalizeLiterally(text string) (string, error) {
	const mask = "/x" // It keeps a name from being a dot segment.
	var path, masked []byte
	for text != "" {
		separator := separatorAt(text)
		end := len(separator)
		for end < len(text) && separatorAt(text[end:]) == "" {
			end++
		}
		masked = append(append(masked[:0], mask...), text[len(separator):end]...)
		name, err := route.Normalize(nil, masked)
		if err != nil {
			return "", err
		}
		switch {
		case separator == `\`:
			path = append(path, encodedBackslash...)
		case separator != "/" || len(path) == 0 || path[len(path)-1] != '/':
			path = append(path, separator...)
		}
		path = append(path, name[len(mask):]...)
		text = text[end:]
	}
	return string(path), nil
}

var (
	decodeAll       = strings.NewReplacer("%2E", ".", route.EncodedSlash, "/", encodedBackslash, "/", `\`, "/").Replace
	parameters      = regexp.MustCompile(`;[^/]*`)
	repeatedSlashes = regexp.MustCompile(`//+`)
)

// steps are what a server may do to a path.
var steps = []func(string) string{
	strings.NewReplacer("%2E", ".").Replace,
	strings.NewReplacer("%3B", ";").Replace,
	strings.NewReplacer(route.EncodedSlash, "/").Replace,
	strings.NewReplacer(encodedBackslash, "/").Replace,
	strings.NewReplacer(`\`, "/").Replace,
	func(path string) string { return parameters.ReplaceAllLiteralString(path, "") },
	mergeSlashes,
	func(path string) string { return removeDots(path, false) },
	func(path string) string { return removeDots(path, true) },
}

func mergeSlashes(path string) string { return repeatedSlashes.ReplaceAllLiteralString(path, "/") }

// removeDots removes the . segments. With resolvesParents, it also resolves .. as RFC 3986 does, and never leaves the root.
func removeDots(path string, resolvesParents bool) string {
	var kept []string
	segments := strings.Split(path[1:], "/")
	for i, segment := range segments {
		switch {
		case segment == ".":
		case segment == ".." && resolvesParents:
			kept = kept[:max(0, len(kept)-1)]
		default:
			kept = append(kept, segment)
			continue
		}
		if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

// The work for one path is bounded. Each of its forms costs its length, and formCost for matching it.
const (
	maxWork  = 64 << 10
	formCost = 256
)

// readings returns all normalized paths that a server may take p for. The first has every separator decoded and every dot
// segment resolved.
func (p *RawPath) readings() ([]string, error) {
	forms := []string{p.text}
	for i, work := 0, 0; i < len(forms); i++ {
		if work += len(forms[i]) + formCost; work > maxWork {
			return nil, ErrTooAmbiguous
		}
		for _, step := range steps {
			if next := step(forms[i]); !slices.Contains(forms, next) {
				forms = append(forms, next)
			}
		}
	}
	var all []string
	for _, form := range slices.Insert(forms, 0, removeDots(mergeSlashes(decodeAll(p.text)), true)) {
		reading, err := normalizeLiterally(form)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, reading) {
			all = append(all, reading)
		}
	}
	return all, nil
}

var climbingSegment = regexp.MustCompile(`/\.(\.(/|$)|\.?(;|%3B))`)

// Climbs reports whether some server may find a .. segment in p, or a dot segment with parameters. The readings of such a path
// differ by more than their separators, so no single one can stand for the others.
func (p *RawPath) Climbs() bool { return climbingSegment.MatchString(decodeAll(p.text)) }

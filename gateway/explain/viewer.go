package explain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"weir/internal/config"
)

// This file takes the values of variables out of an explanation. It goes through the finished JSON, so it covers every field
// unless that is listed here.

var (
	// explainedKeys are the sections of the configuration that an explanation draws on.
	explainedKeys = []string{
		"auth", "backpressure", "customers", "dimensions", "jwt", "listeners", "node", "plans", "policies", "pools", "routes",
		"shaping", "switches",
	}
	// echoFields repeat the question, at the top level.
	echoFields = []string{"method", "host", "path", "client"}
	// fixedFields hold times, or words of weir's own that programs compare.
	fixedFields = []string{
		"accepted", "action", "algorithm", "breaker", "cache", "mode", "priority", "proof", "since", "state", "until", "verdict",
	}
	// namedFields hold objects whose members the configuration names.
	namedFields = []string{"dimensions", "switches"}

	// reference finds what a template or a rewrite fills in for each request.
	reference = regexp.MustCompile(`\$\{[^}]*\}|\$\d+`)
)

// minInWord is the length from which a value is also replaced inside a word. Shorter ones would garble ordinary text.
const minInWord = 4

// ForViewer returns a copy of e in which each text that came from a variable of c is ${NAME}. Numbers stay.
func (e *Explanation) ForViewer(c *config.Config) (*Explanation, error) {
	masks := newMasks(c.Substitutions(explainedKeys...))
	if len(masks) == 0 {
		return e, nil
	}
	var fields map[string]any
	if err := convert(e, &fields); err != nil {
		return nil, err
	}
	for name, value := range fields {
		if !slices.Contains(echoFields, name) {
			fields[name] = masks.field(name, value)
		}
	}
	shown := new(Explanation)
	if err := convert(fields, shown); err != nil {
		return nil, err
	}
	return shown, nil
}

// convert copies a value into another type by way of JSON.
func convert(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return fmt.Errorf("hiding variables: %w", err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(to); err != nil {
		return fmt.Errorf("hiding variables: %w", err)
	}
	return nil
}

// masks are the texts to replace. No value is empty.
type masks []config.Substitution

// newMasks adds the forms that a value takes in an explanation: quoted, without the slashes or blanks at its ends, and split
// where a template fills something in.
func newMasks(all []config.Substitution) (m masks) {
	seen := map[string]bool{}
	for _, s := range all {
		forms := []string{s.Value}
		if reference.FindString(s.Written) == s.Written { // one variable, so no piece is the file's own text
			for _, piece := range reference.Split(s.Value, -1) {
				forms = append(forms, strings.TrimFunc(piece, isSeparator))
			}
		}
		for _, form := range forms {
			quoted := strconv.Quote(form)
			for _, value := range []string{form, quoted[1 : len(quoted)-1]} {
				if !seen[value] && strings.TrimFunc(form, isSeparator) != "" {
					seen[value] = true
					m = append(m, config.Substitution{Value: value, Written: s.Written})
				}
			}
		}
	}
	return m
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// field returns the decoded JSON value of a field without the variables' values. It may change value.
func (m masks) field(name string, value any) any {
	if slices.Contains(fixedFields, name) {
		return value
	}
	switch v := value.(type) {
	case string:
		return m.text(v)
	case []any:
		for i, item := range v {
			v[i] = m.field(name, item)
		}
	case map[string]any:
		members := make(map[string]any, len(v))
		for key, member := range v {
			if slices.Contains(namedFields, name) {
				members[m.text(key)] = m.field("", member)
			} else {
				members[key] = m.field(key, member)
			}
		}
		return members
	}
	return value
}

// text replaces whole values, the longest first. It never replaces a part of one, or a viewer could guess it byte by byte.
func (m masks) text(text string) string {
	var shown strings.Builder
	for at := 0; at < len(text); {
		length, written := m.longestAt(text, at)
		if length == 0 {
			length, written = 1, text[at:at+1]
		}
		shown.WriteString(written)
		at += length
	}
	return shown.String()
}

// longestAt returns the length of the longest value at that position of text, and what stands for it.
func (m masks) longestAt(text string, at int) (longest int, written string) {
	rest := text[at:]
	for _, mask := range m {
		if strings.HasPrefix(rest, mask.Written) { // it is hidden already
			return len(mask.Written), mask.Written
		}
		length := spelledLength(rest, mask.Value)
		if length <= longest {
			continue
		}
		if len(mask.Value) < minInWord && (joins(text, at) || joins(text, at+length)) {
			continue
		}
		longest, written = length, mask.Written
	}
	return longest, written
}

// joins reports whether position i of text is inside a word. A word ends with a percent escape.
func joins(text string, i int) bool {
	if i == 0 || i == len(text) || i >= 3 && text[i-3] == '%' {
		return false
	}
	return !isSeparator(rune(text[i-1])) && !isSeparator(rune(text[i]))
}

// spelledLength returns how many bytes at the start of text spell value, or 0. Letter case and percent escapes don't matter.
func spelledLength(text, value string) (length int) {
	if len(text) >= len(value) && strings.EqualFold(text[:len(value)], value) {
		return len(value)
	}
	for i := range len(value) {
		switch rest := text[length:]; {
		case isEscapeOf(rest, value[i]):
			length += len("%00")
		case rest != "" && unicode.ToLower(rune(rest[0])) == unicode.ToLower(rune(value[i])):
			length++
		default:
			return 0
		}
	}
	return length
}

// isEscapeOf reports whether text begins with the percent escape of c.
func isEscapeOf(text string, c byte) bool {
	if len(text) < len("%00") || text[0] != '%' {
		return false
	}
	escaped, err := strconv.ParseUint(text[1:3], 16, 8)
	return err == nil && byte(escaped) == c
}

package jsondoc

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Step is one step of a path: a member's name, or an element's index.
type Step struct {
	Name    string
	Element bool
	Index   int
}

// All is the index of every element.
const All = -1

// maxIndex keeps indexes within what a document can hold.
const maxIndex = 1 << 30

var errDots = errors.New("a field name is missing before or after a dot")

// ParsePath returns the steps of a path, at least one.
func ParsePath(path string) ([]Step, error) {
	if path == "" {
		return nil, errors.New("a path is required")
	}
	var steps []Step
	for rest := path; rest != ""; {
		var s Step
		var err error
		switch {
		case rest[0] == '[':
			s, rest, err = parseBracket(rest)
		default:
			if len(steps) > 0 {
				if rest[0] != '.' {
					return nil, fmt.Errorf("a dot is missing before %q", rest)
				}
				rest = rest[1:]
			}
			s, rest, err = parseName(rest)
		}
		if err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}
	if len(steps) > MaxDepth {
		return nil, fmt.Errorf("the path has more than %d segments", MaxDepth)
	}
	return steps, nil
}

// parseName takes a plain name off the front of s.
func parseName(s string) (Step, string, error) {
	end := strings.IndexAny(s, ".[")
	if end < 0 {
		end = len(s)
	}
	name := s[:end]
	if name == "" {
		return Step{}, "", errDots
	}
	if strings.ContainsAny(name, "]\"\\ \t") {
		return Step{}, "", fmt.Errorf(`write the name %s as ["name"]`, name)
	}
	return Step{Name: name}, s[end:], CheckName(name)
}

// parseBracket takes [], [index] or ["name"] off the front of s.
func parseBracket(s string) (Step, string, error) {
	if strings.HasPrefix(s, `["`) {
		end, err := SkipString([]byte(s), 1)
		if err != nil || !strings.HasPrefix(s[end:], "]") {
			return Step{}, "", fmt.Errorf("the name in %s has no closing quote", s)
		}
		var name string
		if err := json.Unmarshal([]byte(s[1:end]), &name); err != nil {
			return Step{}, "", fmt.Errorf("%s is not a JSON string", s[1:end])
		}
		return Step{Name: name}, s[end+1:], CheckName(name)
	}
	text, rest, ok := strings.Cut(s[1:], "]")
	if !ok {
		return Step{}, "", fmt.Errorf("missing closing bracket in %q", s)
	}
	if text == "" {
		return Step{Element: true, Index: All}, rest, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n > maxIndex || text != strconv.Itoa(n) {
		return Step{}, "", fmt.Errorf(`[%s] is not valid: use [], [0] or ["name"]`, text)
	}
	return Step{Element: true, Index: n}, rest, nil
}

// CheckName returns an error unless name can be a member's.
func CheckName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("the name %q is not valid UTF-8", name)
	}
	return nil
}

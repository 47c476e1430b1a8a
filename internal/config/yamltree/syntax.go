package yamltree

import (
	"bytes"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// checkControls records every line that holds a control character. It reports whether there is none.
func (r *Reader) checkControls(data []byte) bool {
	ok, line := true, 1
	for rest := data; len(rest) > 0; line++ {
		text, after, _ := bytes.Cut(rest, []byte("\n"))
		rest = after
		col := 0
		for len(text) > 0 {
			col++
			c, n := utf8.DecodeRune(text)
			if (c < ' ' && c != '\t') || c == 0x7f {
				r.add(Place{line, col}, "the control character %U is not allowed: remove it", c)
				ok = false
				break
			}
			text = text[n:]
		}
	}
	return ok
}

var (
	lineOf      = regexp.MustCompile(`^yaml: (?:line (\d+): )?(?s:(.*))$`)
	anchorOf    = regexp.MustCompile(`^unknown anchor '(.*)' referenced$`)
	parserSays  = regexp.MustCompile(`^did not find expected (',' or|'-' indicator|key|node content|<)|^found undefined tag|^found duplicate %|^found incompatible`)
	insideOfOne = regexp.MustCompile(`^did not find expected ('-' indicator|key)`)
)

// plain says in an operator's words what the library says in a parser's.
var plain = []struct{ says, means string }{
	{"mapping values are not allowed", "this line has a second \": \" or is indented too far: quote any value that contains \": \""},
	{"cannot start any token", "an unquoted value cannot start with @, `, % or a tab: put it in quotes"},
	{"expected ',' or '}'", "the { that opens here is not closed, or a comma is missing; a value with ${…} inside { } needs quotes"},
	{"expected ',' or ']'", "the [ that opens here is not closed, or a comma is missing; a value with ${…} inside [ ] needs quotes"},
	{"expected '-' indicator", "this line is indented differently from the rest of the list: start every item with - in the same column"},
	{"expected key", "this line is indented differently from the surrounding keys, or has text after a closing quote"},
	{"expected node content", "a value is missing here, or a { or [ before it is not closed"},
	{"could not find expected ':'", "this key has no value; use `key: value`"},
	{"unexpected end of stream", "the quote that opens here is not closed"},
	{"unknown escape character", "unknown escape sequence in double quotes: use single quotes, or use \\\\"},
	{"invalid Unicode character escape", "YAML does not support surrogate pairs: use the character itself, or one escape such as \\U0001F600"},
	{"expected alphabetic or numeric", "an unquoted value cannot start with * or &: put it in quotes"},
	{"found a tab character", "tabs are not allowed in indentation: use spaces"},
	{"exceeded max depth", "brackets or indentation exceed the nesting limit of 10000"},
}

// addSyntax records an error of the YAML library with the place it means.
func (r *Reader) addSyntax(data []byte, err error) {
	if r.addPasted(data) || r.addJSONSyntax(data) || r.addTabs(data) {
		return
	}
	m := lineOf.FindStringSubmatch(err.Error())
	if m == nil {
		r.add(Start, "invalid YAML: %v", err)
		return
	}
	said := m[2]
	if a := anchorOf.FindStringSubmatch(said); a != nil {
		r.add(find(data, "*"+a[1]), "the alias *%s has no anchor above it: add &%s before the value it refers to", a[1], a[1])
		return
	}
	line, _ := strconv.Atoi(m[1])
	line = max(line, 1)
	if m[1] != "" && parserSays.MatchString(said) {
		line++ // its parser counts lines from 0, its scanner from 1
	}
	if insideOfOne.MatchString(said) {
		line = max(line, wrongLine(data))
	}
	for _, p := range plain {
		if strings.Contains(said, p.says) {
			said = p.means
			break
		}
	}
	r.add(lineStart(data, line), "invalid YAML: %s", said)
}

// pasted is what comes along when a text is copied from a web page or a program. The group is the culprit.
var pasted = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile("(?m)^(```)"), "found a Markdown fence: remove the lines that start with ```"},
	{regexp.MustCompile(`(?m)^[ -]*(?:\w+:)?(\x{a0})`), "found a no-break space (U+00A0): replace it with a plain space"},
	{regexp.MustCompile(`\A[\s{]*(//)`), "// comments are not allowed in JSON or YAML: remove the comment"},
}

// addPasted records the first such leftover in a text that could not be read, and reports whether there was one.
func (r *Reader) addPasted(data []byte) bool {
	for _, p := range pasted {
		if m := p.pattern.FindSubmatchIndex(data); m != nil {
			r.add(placeAt(data, m[2]), "%s", p.problem)
			return true
		}
	}
	return false
}

// addTabs records every line indented with a tab, and says whether there was one. It is asked only about a text that is not
// YAML: inside block scalars tabs are fine.
func (r *Reader) addTabs(data []byte) bool {
	found := false
	for i, text := range bytes.Split(data, []byte("\n")) {
		indent := len(text) - len(bytes.TrimLeft(text, " \t"))
		if tab := bytes.IndexByte(text[:indent], '\t'); tab >= 0 && indent < len(text) && text[indent] != '#' {
			r.add(Place{i + 1, tab + 1}, "tabs are not allowed in indentation: use spaces")
			found = true
		}
	}
	return found
}

// lineStart returns the place of the first character of a line, or of the last line if there are fewer.
func lineStart(data []byte, line int) Place {
	lines := bytes.Split(bytes.TrimRight(data, "\r\n"), []byte("\n"))
	line = min(line, len(lines))
	text := lines[line-1]
	indent := len(text) - len(bytes.TrimLeft(text, " "))
	return Place{line, indent + 1}
}

// find returns the place where text first stands.
func find(data []byte, text string) Place {
	return placeAt(data, max(bytes.Index(data, []byte(text)), 0))
}

// wrongLine returns the line that ends what the library can read. For a wrong indentation it names itself only the line on
// which the block starts, but given a line at a time it reads up to the wrong one, or one more.
func wrongLine(data []byte) int {
	r := &lineReader{rest: append(bytes.Clone(data), "\n#\n#\n"...)}
	_, _ = decodeNext(yaml.NewDecoder(r))
	end := 0
	for range r.lines - 1 {
		end += bytes.IndexByte(data[min(end, len(data)):], '\n') + 1
	}
	if _, err := decodeNext(yaml.NewDecoder(bytes.NewReader(data[:min(end, len(data))]))); err == nil {
		return r.lines
	}
	return r.lines - 1
}

// lineReader gives a line per Read and counts them.
type lineReader struct {
	rest  []byte
	lines int
}

func (r *lineReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	end := bytes.IndexByte(r.rest, '\n') + 1
	if end == 0 {
		end = len(r.rest)
	}
	n := copy(p, r.rest[:end])
	r.rest = r.rest[n:]
	if n == end {
		r.lines++
	}
	return n, nil
}

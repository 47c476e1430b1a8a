package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"weir/internal/textfile"
)

// readTree reads data into the root node of its only document. It returns nil, and records why, if data is not one YAML
// or JSON document in a Unicode encoding, or exceeds a limit of bounds.go.
func readTree(data []byte, faults *faultList) *yaml.Node {
	root := parseTree(data, faults)
	if root == nil || !checkExpansion(root, faults) {
		return nil
	}
	return root
}

// plainText returns a file as UTF-8 with LF line ends. It reports false if the file is damaged or exceeds a limit.
func plainText(data []byte, faults *faultList) ([]byte, bool) {
	if len(data) > maxFile {
		faults.add(start, "", "the file is %s, but the limit is %s", Size(len(data)), Size(maxFile))
		return nil, false
	}
	data, err := textfile.Decode(data)
	if err != nil {
		faults.add(start, "", "%v", err)
		return nil, false
	}
	if bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	return data, checkLength(data, faults)
}

func parseTree(data []byte, faults *faultList) *yaml.Node {
	data, ok := plainText(data, faults)
	if !ok {
		return nil
	}
	if json.Valid(data) && utf8.Valid(data) {
		if root := (&jsonReader{data, start}).next(); !isNull(root) {
			return root
		}
	}
	if !checkBytes(data, faults) {
		return nil
	}
	faults.lines = countLines(data)
	dec := yaml.NewDecoder(bytes.NewReader(data))
	doc, err := decodeNext(dec)
	if errors.Is(err, io.EOF) {
		faults.add(start, "", "%s", faults.empty())
		return nil
	}
	if err != nil {
		addSyntax(data, err, faults)
		return nil
	}
	second, err := decodeNext(dec)
	switch {
	case err == nil:
		faults.add(placeOf(second), "", "a second document starts here, but the %s: remove the --- line", faults.one())
		return nil
	case !errors.Is(err, io.EOF):
		addSyntax(data, err, faults)
		return nil
	}
	if len(doc.Content) == 0 || isNull(doc.Content[0]) {
		faults.add(start, "", "%s", faults.empty())
		return nil
	}
	if doc.Content[0].Kind == yaml.ScalarNode && addPasted(data, faults) {
		return nil
	}
	return doc.Content[0]
}

// decodeNext reads one document. The library promises to return its errors; a panic of its own is returned as one too.
func decodeNext(dec *yaml.Decoder) (doc *yaml.Node, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("yaml: the text cannot be read: %v", p)
		}
	}()
	doc = &yaml.Node{}
	err = dec.Decode(doc)
	return doc, err
}

// countLines returns how many lines YAML 1.1 sees in data: it knows more line breaks than most editors.
func countLines(data []byte) int {
	n := 0
	ended := false
	for _, br := range []string{"\n", "\u0085", "\u2028", "\u2029"} {
		n += bytes.Count(data, []byte(br))
		ended = ended || bytes.HasSuffix(data, []byte(br))
	}
	if !ended {
		n++
	}
	return n
}

// CheckBytes returns the [Faults] of a file that has control characters or is not UTF-8.
func CheckBytes(file string, data []byte) error {
	faults := &faultList{file: file}
	checkBytes(data, faults)
	return faults.err()
}

// checkBytes records every line that holds a control byte, and the first byte that is not UTF-8.
func checkBytes(data []byte, faults *faultList) bool {
	ok, line := true, 1
	for rest := data; len(rest) > 0; line++ {
		text, after, _ := bytes.Cut(rest, []byte("\n"))
		rest = after
		col := 0
		for len(text) > 0 {
			col++
			r, n := utf8.DecodeRune(text)
			if r == utf8.RuneError && n == 1 {
				faults.add(place{line, col}, "", "the byte 0x%02x is not UTF-8: save the file as UTF-8", text[0])
				return false
			}
			if (r < ' ' && r != '\t') || r == 0x7f {
				faults.add(place{line, col}, "", "the control character %U is not allowed: remove it", r)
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
func addSyntax(data []byte, err error, faults *faultList) {
	if addPasted(data, faults) || addJSONSyntax(data, faults) || addTabs(data, faults) {
		return
	}
	m := lineOf.FindStringSubmatch(err.Error())
	if m == nil {
		faults.add(start, "", "invalid YAML: %v", err)
		return
	}
	said := m[2]
	if a := anchorOf.FindStringSubmatch(said); a != nil {
		faults.add(find(data, "*"+a[1]), "", "the alias *%s has no anchor above it: add &%s before the value it refers to", a[1], a[1])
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
	faults.add(lineStart(data, line), "", "invalid YAML: %s", said)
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
func addPasted(data []byte, faults *faultList) bool {
	for _, p := range pasted {
		if m := p.pattern.FindSubmatchIndex(data); m != nil {
			faults.add(placeAt(data, m[2]), "", "%s", p.problem)
			return true
		}
	}
	return false
}

// addTabs records every line indented with a tab, and says whether there was one. It is asked only about a text that is not
// YAML: inside block scalars tabs are fine.
func addTabs(data []byte, faults *faultList) bool {
	found := false
	for i, text := range bytes.Split(data, []byte("\n")) {
		indent := len(text) - len(bytes.TrimLeft(text, " \t"))
		if tab := bytes.IndexByte(text[:indent], '\t'); tab >= 0 && indent < len(text) && text[indent] != '#' {
			faults.add(place{i + 1, tab + 1}, "", "tabs are not allowed in indentation: use spaces")
			found = true
		}
	}
	return found
}

// lineStart returns the place of the first character of a line, or of the last line if there are fewer.
func lineStart(data []byte, line int) place {
	lines := bytes.Split(bytes.TrimRight(data, "\r\n"), []byte("\n"))
	line = min(line, len(lines))
	text := lines[line-1]
	indent := len(text) - len(bytes.TrimLeft(text, " "))
	return place{line, indent + 1}
}

// find returns the place where text first stands.
func find(data []byte, text string) place {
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

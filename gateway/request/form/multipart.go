package form

import (
	"errors"
	"strconv"
	"strings"
)

const (
	crlf = "\r\n"

	maxPartHead = 8 << 10
)

var (
	errDelimiter   = errors.New("the multipart boundary is missing or misplaced")
	errPartHead    = errors.New("a part has malformed headers")
	errDisposition = errors.New(`each part needs exactly one header of the form Content-Disposition: form-data; name="NAME"`)
)

// part is one part of a multipart form.
type part struct {
	name       string
	nameInRack string
	isFile     bool
	head       string
	content    string
}

// eachPart visits the parts, and stops at the first error.
//
// Django splits a body wherever the delimiter appears, and other servers only at the start of a line. Some also read the text
// before the first delimiter or after the last one. So each delimiter must have its own line, and no text may lie outside.
func (f *Form) eachPart(visit func(part) error) error {
	rest, found := strings.CutPrefix(strings.TrimPrefix(f.text, crlf), f.kind.delimiter)
	for found {
		if end, isLast := strings.CutPrefix(rest, "--"); isLast && strings.Trim(end, crlf) == "" {
			return nil
		}
		var text string
		text, rest, found = strings.Cut(rest, f.kind.delimiter)
		text, beginsLine := strings.CutPrefix(text, crlf)
		text, endsLine := strings.CutSuffix(text, crlf)
		if !found || !beginsLine || !endsLine {
			break
		}
		p, err := parsePart(text)
		if err == nil {
			err = visit(p)
		}
		if err != nil {
			return err
		}
	}
	return errDelimiter
}

func parsePart(text string) (p part, err error) {
	var hasContent, isNamed bool
	p.head, p.content, hasContent = strings.Cut(text, crlf+crlf)
	if !hasContent || len(p.head) > maxPartHead {
		return p, errPartHead
	}
	for line := range strings.SplitSeq(p.head, crlf) {
		name, value, hasColon := strings.Cut(line, ":")
		if !hasColon || !isHeaderName(name) || strings.ContainsFunc(value, isControl) {
			return p, errPartHead
		}
		if !strings.EqualFold(name, "content-disposition") {
			// Rack searches all headers of a part for the disposition.
			if strings.Contains(strings.ToLower(line), "content-disposition") {
				return p, errPartHead
			}
			continue
		}
		if isNamed || !p.readDisposition(value) {
			return p, errDisposition
		}
		isNamed = true
	}
	if !isNamed {
		return p, errDisposition
	}
	return p, nil
}

func isHeaderName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool { return c != '-' && !isAlphanumeric(c) })
}

func isControl(c rune) bool { return c < ' ' && c != '\t' }

// considerPart records the part's content if the part is the field.
func (s *search) considerPart(p part) error {
	if p.name != s.name {
		if p.mayBeNamed(s.name) {
			return errAlias
		}
		return nil
	}
	if p.isFile { // Django and Go read a part with an empty file name as a field.
		return errFile
	}
	for line := range strings.SplitSeq(p.head, crlf) {
		name, value, _ := strings.Cut(strings.ToLower(line), ":")
		if !p.isUnchangedBy(name, trimBlanks(value)) {
			return errEncoded
		}
	}
	return s.add(p.content)
}

// isUnchangedBy reports whether a server that obeys a header reads the same content as one that ignores it. Both arguments are in
// lower case.
func (p *part) isUnchangedBy(name, value string) bool {
	switch name {
	case "content-transfer-encoding":
		return value == "binary" || value == "8bit" || value == "7bit"
	case "content-encoding":
		return value == "identity"
	case "content-length":
		return value == strconv.Itoa(len(p.content))
	case "content-type":
		return p.isTextUnder(value)
	}
	return true
}

// isTextUnder reports whether no server reads another value than the content, given its Content-Type. Most ignore the media type, and
// Android's clients send all kinds.
func (p *part) isTextUnder(contentType string) bool {
	mediaType, rest := cutMediaType(contentType)
	var declared Type
	for rest != "" {
		param, after, err := cutParameter(rest)
		switch {
		case err != nil:
			return false
		case param.name == "charset":
			if declared.setCharset(param.value) != nil {
				return false
			}
		case hasDecodingHint(param.name + param.value):
			return false
		}
		rest = after
	}

	// Spring and Fastify decode a part that says it is JSON or XML.
	isDocument := strings.Contains(mediaType, "json") || strings.Contains(mediaType, "xml")
	if hasDecodingHint(mediaType) || (isDocument && strings.ContainsAny(p.content, `"<`)) {
		return false
	}
	return !declared.onlyASCII || isASCII(p.content)
}

// hasDecodingHint reports whether a server that searches a header could find a charset, or the boundary of nested parts.
func hasDecodingHint(s string) bool {
	return strings.Contains(s, "charset") || strings.Contains(s, "boundary")
}

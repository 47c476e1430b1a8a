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
	name    string
	isFile  bool
	head    string
	content string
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

// readDisposition sets the part's name, and reports whether all servers would find that name. Only some decode name*.
func (p *part) readDisposition(value string) bool {
	kind, rest := cutMediaType(value)
	names := 0
	for rest != "" {
		param, after, err := cutParameter(rest)
		if err != nil || hidesParameter(param.value) {
			return false
		}
		switch param.name {
		case "name":
			p.name = param.value
			names++
		case "filename", "filename*":
			p.isFile = true
		default:
			return false
		}
		rest = after
	}

	// Some servers remove backslashes, and Tomcat decodes the encoded words of RFC 2047.
	isPlain := !strings.Contains(p.name, `\`) && !strings.Contains(p.name, "=?")
	return strings.EqualFold(kind, "form-data") && names == 1 && isPlain
}

// hidesParameter reports whether a server that ignores quotes would find a name in a parameter's value.
func hidesParameter(value string) bool {
	_, rest, _ := strings.Cut(value, ";")
	return strings.Contains(rest, "=") && strings.Contains(strings.ToLower(rest), "name")
}

// considerPart records the part's content if the part is the field.
func (s *search) considerPart(p part) error {
	if p.name != s.name {
		if decoded, _ := unescape(p.name); resembles(p.name, s.name) || resembles(decoded, s.name) {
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
		mediaType, rest := cutMediaType(value)
		if mediaType != "text/plain" || rest == "" {
			return mediaType == "text/plain"
		}
		var declared Type
		param, rest, err := cutParameter(rest)
		isCharset := err == nil && rest == "" && param.name == "charset" && declared.setCharset(param.value) == nil
		return isCharset && (!declared.onlyASCII || isASCII(p.content))
	}
	return true
}

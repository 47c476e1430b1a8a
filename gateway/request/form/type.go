package form

import (
	"errors"
	"strings"
)

const (
	urlEncoded = "application/x-www-form-urlencoded"
	multipart  = "multipart/form-data"

	maxBoundary = 200
)

var (
	errType     = errors.New("the Content-Type is malformed, repeated or not that of a form")
	errBoundary = errors.New("the Content-Type needs exactly one valid boundary")
	errCharset  = errors.New("the charset is not supported: use UTF-8")
)

// Type is how a form is encoded. The zero value is URL-encoded UTF-8.
type Type struct {
	delimiter string // It is the boundary after two hyphens, or "" for a URL-encoded form.
	onlyASCII bool   // The form declares a charset that agrees with UTF-8 only on ASCII.
}

// IsMultipart reports whether the form has parts.
func (t Type) IsMultipart() bool { return t.delimiter != "" }

// IsType reports whether some server would read a body with this Content-Type as a form. Rack does so if there is none.
func IsType(contentType string) bool {
	return contentType == "" || hasPrefixFold(contentType, urlEncoded) || hasPrefixFold(contentType, "multipart/")
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// ParseType reads a Content-Type, which may be empty. The result does not keep the text.
func ParseType(contentType string) (t Type, err error) {
	if contentType == "" {
		return t, nil
	}
	mediaType, rest := cutMediaType(contentType)
	isMultipart := strings.EqualFold(mediaType, multipart)
	if !isMultipart && !strings.EqualFold(mediaType, urlEncoded) || strings.Contains(rest, ",") {
		return Type{}, errType
	}
	for rest != "" {
		var p parameter
		if p, rest, err = cutParameter(rest); err != nil {
			return Type{}, errType
		}
		switch {
		case p.name == "charset":
			err = t.setCharset(p.value)
		case p.name != "boundary":
			err = errType
		case !isMultipart || t.IsMultipart() || !isBoundary(p.value):
			err = errBoundary
		default:
			t.delimiter = "--" + p.value
		}
		if err != nil {
			return Type{}, err
		}
	}
	if isMultipart && !t.IsMultipart() {
		return Type{}, errBoundary
	}
	return t, nil
}

// isBoundary reports whether all servers would find the same boundary. Several search the header for the name of a parameter.
func isBoundary(s string) bool {
	lower := strings.ToLower(s)
	if strings.Contains(lower, "boundary=") || strings.Contains(lower, "charset=") || strings.ContainsAny(s, ";\\\t") {
		return false
	}
	return s != "" && len(s) <= maxBoundary && s == strings.TrimSpace(s) && isASCII(s)
}

// setCharset notes a charset that the form declares. Java's HTTP clients declare ISO-8859-1 by default.
func (t *Type) setCharset(name string) error {
	switch strings.ToLower(name) {
	case "utf-8", "utf8":
	case "us-ascii", "ascii", "iso-8859-1", "iso-8859-15", "latin1", "latin-1", "windows-1252":
		t.onlyASCII = true
	default:
		return errCharset
	}
	return nil
}

// Fits reports whether a body begins like a form of this type. Some applications parse JSON whatever the Content-Type says,
// so a body that could be JSON in any encoding does not fit.
func (t Type) Fits(text string) bool {
	if t.IsMultipart() || text == "" {
		return true
	}
	first := rune(text[0])
	return isAlphanumeric(first) || strings.ContainsRune("%_-.*+$&=", first)
}

func isAlphanumeric(c rune) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' }

// parameter is a parameter of Content-Type or Content-Disposition.
type parameter struct {
	name     string // It is in lower case.
	value    string // It has no quotes.
	isQuoted bool
}

// cutMediaType splits a header's value before its first parameter.
func cutMediaType(value string) (mediaType, parameters string) {
	mediaType, parameters, _ = strings.Cut(value, ";")
	return trimBlanks(mediaType), trimBlanks(parameters)
}

// cutParameter cuts off the first parameter. It refuses escaped quotes and blanks around the equals sign, on which parsers disagree.
func cutParameter(list string) (p parameter, rest string, err error) {
	name, rest, hasValue := strings.Cut(list, "=")
	if !hasValue {
		return p, "", errMalformed
	}
	p.name = strings.ToLower(name)
	quoted, isQuoted := strings.CutPrefix(rest, `"`)
	if !isQuoted {
		p.value, rest, _ = strings.Cut(rest, ";")
		p.value = strings.TrimRight(p.value, " \t")

		// PHP also takes an apostrophe for a quote. An extended value (RFC 8187) has two.
		hasApostrophe := strings.Contains(p.value, "'") && !strings.HasSuffix(name, "*")
		if hasApostrophe || strings.ContainsAny(p.value, "\" \t\\") {
			return p, "", errMalformed
		}
		return p, trimBlanks(rest), nil
	}
	value, rest, isClosed := strings.Cut(quoted, `"`)
	between, rest, _ := strings.Cut(rest, ";")
	if !isClosed || strings.HasSuffix(value, `\`) || trimBlanks(between) != "" {
		return p, "", errMalformed
	}
	p.value = value
	p.isQuoted = true
	return p, trimBlanks(rest), nil
}

func trimBlanks(s string) string { return strings.Trim(s, " \t") }

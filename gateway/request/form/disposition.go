package form

import (
	"regexp"
	"strings"
)

// readDisposition sets the part's name, and reports whether all servers would find that name. Only some decode name*.
func (p *part) readDisposition(value string) bool {
	kind, rest := cutMediaType(value)
	names := 0
	for rest != "" {
		// Clients and servers disagree on how to quote a file's name. After the part's own name, that can't change a field.
		if names == 1 && hasPrefixFold(rest, "filename=") && !nameParameter.MatchString(rest) {
			p.isFile = true
			break
		}
		param, after, err := cutParameter(rest)
		if err != nil || hidesParameter(param.value) {
			return false
		}
		switch param.name {
		case "name":
			p.name = param.value
			p.nameInRack = nameInRack(param, value[:strings.LastIndex(value, rest)])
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

// nameParameter matches whatever some server could take for the parameter name, including name*0.
var nameParameter = regexp.MustCompile(`(?i)\bname[^a-z]*=`)

// hidesParameter reports whether a server that ignores quotes would find a name in a parameter's value.
func hidesParameter(value string) bool {
	_, rest, _ := strings.Cut(value, ";")
	return strings.Contains(rest, "=") && strings.Contains(strings.ToLower(rest), "name")
}

// nameInRack returns what Rack 2 reads of a name that follows some text, or "". It doesn't search past a colon.
func nameInRack(name parameter, before string) string {
	switch {
	case strings.Contains(before, ":"):
		return ""
	case name.isQuoted:
		return name.value
	}
	return leadingToken(name.value)
}

// leadingToken returns s up to the first character at which Rack ends an unquoted value.
func leadingToken(s string) string {
	if end := strings.IndexAny(s, `()<>,:/[]?=`); end >= 0 {
		return s[:end]
	}
	return s
}

// mayBeNamed reports whether some server could take the part for the wanted field.
func (p *part) mayBeNamed(wanted string) bool {
	// Without a name, Rack uses the part's Content-ID or its Content-Type.
	if p.nameInRack == "" && strings.Contains(p.head, leadingToken(wanted)) {
		return true
	}
	decoded, _ := unescape(p.name)
	return resembles(p.name, wanted) || resembles(decoded, wanted) || resembles(p.nameInRack, wanted)
}

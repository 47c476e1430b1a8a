package servicecall

import (
	"bytes"
	"iter"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"weir/internal/net/http1"
)

// Header is the name of the header that carries the member.
const Header = "baggage"

// legacyHeader carries the baggage of .NET 8, which reads it only if a request has no baggage header.
const legacyHeader = "correlation-context"

const memberKey = "weir"

// Some SDKs drop the whole header if it exceeds one of these limits.
const (
	maxBytes       = 8192
	maxMembers     = 64
	maxMemberBytes = 4096
)

// ownBytes is the length of weir's member.
const ownBytes = len(memberKey+"=") + valueBytes*4/3

// Read returns the context in a call's baggage. If there is no valid one, the call begins a new chain.
func Read(h *http1.Head, now time.Time) Context {
	var value []byte
	found := false
	for member := range members(h, Header, nil) {
		key, rest, _ := bytes.Cut(member, []byte("="))
		if string(bytes.TrimSpace(key)) != memberKey {
			continue
		}
		rest, _, _ = bytes.Cut(rest, []byte(";")) // Properties may follow.
		rest = bytes.TrimSpace(rest)

		// Two instrumentations in one service repeat the member. If they disagree, one of them has come from elsewhere.
		if found && !bytes.Equal(rest, value) {
			return New(Malformed, now)
		}
		value, found = rest, true
	}
	if !found {
		return New(Missing, now)
	}
	return parseValue(value, now)
}

// AppendBaggage appends the value of the one baggage header that an endpoint gets: c's member, and then [Others].
// Some SDKs read only the first header, or stop at a limit.
func (c *Context) AppendBaggage(dst []byte, h *http1.Head, forwards func(field int) bool) []byte {
	dst = c.appendValue(append(dst, memberKey+"="...))
	return appendOthers(dst, h, forwards)
}

// Others returns the members of h that follow weir's: those that are well-formed and fit within the limits.
// If the baggage has none, they come from Correlation-Context, which weir's header would otherwise hide.
// forwards reports whether the endpoint may see such a field.
func Others(h *http1.Head, forwards func(field int) bool) string {
	return strings.TrimPrefix(string(appendOthers(nil, h, forwards)), ",")
}

func appendOthers(dst []byte, h *http1.Head, forwards func(field int) bool) []byte {
	start := len(dst)
	dst = appendMembers(dst, h, Header, nil)
	if len(dst) == start {
		dst = appendMembers(dst, h, legacyHeader, forwards)
	}
	return dst
}

// appendMembers appends the members of one header that can follow weir's, each after a comma.
func appendMembers(dst []byte, h *http1.Head, header string, keep func(field int) bool) []byte {
	end := len(dst) + maxBytes - ownBytes
	count := 1
	for member := range members(h, header, keep) {
		fits := len(member) <= maxMemberBytes && len(dst)+len(",")+len(member) <= end
		if !fits || !isWellFormed(http1.View(member)) || passesForOurs(member) {
			continue
		}
		dst = append(append(dst, ','), member...)
		count++
		if count == maxMembers {
			break
		}
	}
	return dst
}

// members returns the members of all fields of that name that may be sent on. keep may be nil.
func members(h *http1.Head, header string, keep func(field int) bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := h.Next(header, 0); i >= 0; i = h.Next(header, i+1) {
			if h.Fields[i].Hop || (keep != nil && !keep(i)) {
				continue
			}
			for member := range bytes.SplitSeq(h.Value(i), []byte(",")) {
				if member = bytes.Trim(member, " \t"); len(member) > 0 && !yield(member) {
					return
				}
			}
		}
	}
}

// isWellFormed reports whether a member follows the W3C grammar: key=value, and then properties whose values are optional.
func isWellFormed(member string) bool {
	isProperty := false
	for pair := range strings.SplitSeq(member, ";") {
		key, value, hasValue := strings.Cut(pair, "=")
		if !hasValue && !isProperty {
			return false
		}
		if !http1.Token(strings.Trim(key, " \t")) || strings.ContainsFunc(strings.Trim(value, " \t"), needsEscape) {
			return false
		}
		isProperty = true
	}

	// SDKs decode keys and values, and some fail on a broken escape or on invalid UTF-8.
	decoded, err := url.PathUnescape(member)
	return err == nil && utf8.ValidString(decoded)
}

func needsEscape(c rune) bool { return c <= ' ' || c > '~' || c == '"' || c == '\\' }

// passesForOurs reports whether some SDK would read a member's key as weir's. They decode a key, trim it or fold its case,
// and then let a later member replace an earlier one.
func passesForOurs(member []byte) bool {
	key := http1.View(member)
	if end := strings.IndexAny(key, "=;"); end >= 0 {
		key = key[:end]
	}
	if decoded, err := url.QueryUnescape(key); err == nil {
		key = decoded
	}
	key = strings.TrimFunc(key, func(c rune) bool { return c <= ' ' || c > '~' })
	return strings.EqualFold(key, memberKey)
}

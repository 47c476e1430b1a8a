package servicecall

import (
	"bytes"
	"iter"
	"net/url"
	"strings"
	"time"

	"weir/internal/net/http1"
)

// Header is the name of the header that carries the member.
const Header = "baggage"

const memberKey = "weir"

// Read returns the context in a call's baggage. If there is no valid one, the call begins a new chain.
func Read(h *http1.Head, now time.Time) Context {
	var value []byte
	found := false
	for member := range members(h) {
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

// AppendBaggage appends the value of the one baggage header that an endpoint gets: c's member, and then the other members of h.
// Some SDKs read only the first header, or stop at a limit or at a malformed member.
func (c *Context) AppendBaggage(dst []byte, h *http1.Head) []byte {
	dst = c.appendValue(append(dst, memberKey+"="...))
	return appendOthers(dst, h)
}

// Others returns the members of h that are not weir's.
func Others(h *http1.Head) string { return strings.TrimPrefix(string(appendOthers(nil, h)), ",") }

func appendOthers(dst []byte, h *http1.Head) []byte {
	for member := range members(h) {
		if !passesForOurs(member) {
			dst = append(append(dst, ','), member...)
		}
	}
	return dst
}

// members returns the members of all baggage headers that may be sent on.
func members(h *http1.Head) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := h.Next(Header, 0); i >= 0; i = h.Next(Header, i+1) {
			if h.Fields[i].Hop {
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

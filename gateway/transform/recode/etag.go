package recode

import (
	"regexp"
	"strings"

	"weir/internal/net/http1"
)

// A changed body has other bytes, so its entity tag must be weak, or a client could resume it with a range of the original. But
// If-Match fails for a weak tag, so the endpoint must get its own tag back. "7" therefore becomes W/"7~weir". The mark tells it
// from a tag that the endpoint itself made weak, which stays as it is in both directions.
const tagMark = "~weir"

// markedTag also matches without W/, which some clients remove.
var markedTag = regexp.MustCompile(`(?:W/)?"([^"]*)` + tagMark + `"`)

// tagConditions are the request fields whose tags are restored. If is WebDAV's. If-Range must keep failing.
var tagConditions = [...]string{"if-match", "if-none-match", "if"}

// appendChangedTag appends the entity tag for a changed body. It returns false for a malformed tag, which the caller must drop.
// A 304 passes the client's If-None-Match as held, because a cache only refreshes the response whose tag the 304 repeats.
func appendChangedTag(dst []byte, tag, held string) (_ []byte, ok bool) {
	opaque, isWeak := strings.CutPrefix(tag, "W/")
	if len(opaque) < 2 || opaque[0] != '"' || strings.IndexByte(opaque[1:], '"') != len(opaque)-2 {
		return dst, false
	}
	switch at := strings.Index(held, tag); {
	case isWeak:
		return append(dst, tag...), true
	case at >= 0 && strings.HasSuffix(held[:at], "W/"):
		return append(append(dst, "W/"...), tag...), true
	case at >= 0:
		return append(dst, tag...), true
	}
	dst = append(append(dst, "W/"...), tag[:len(tag)-1]...)
	return append(dst, tagMark+`"`...), true
}

// RestoreTags puts the endpoint's entity tags back into a request's conditions.
func RestoreTags(h *http1.Head) {
	for _, name := range tagConditions {
		for i := h.Next(name, 0); i >= 0; i = h.Next(name, i+1) {
			if tags := http1.View(h.Value(i)); strings.Contains(tags, tagMark) {
				h.SetValue(i, markedTag.ReplaceAllString(tags, `"$1"`))
			}
		}
	}
}

// NoteHeldTags remembers which entity tags the client holds. Call it before RestoreTags.
func (c *Coder) NoteHeldTags(h *http1.Head) { c.heldTags = joined(h, "if-none-match") }

// clientHoldsChanged reports whether the client revalidates a body that was changed.
func (c *Coder) clientHoldsChanged() bool { return strings.Contains(c.heldTags, tagMark) }

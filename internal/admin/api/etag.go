package api

import (
	"net/http"
	"slices"
	"strings"
)

// Condition is the part of a request that makes a write conditional.
type Condition struct {
	IfMatch string `header:"If-Match" doc:"The quoted ETag or revision that the change is based on, or *. A mismatch returns 412. If omitted, the last write wins."`
}

// Require copies the request's If-Match to c.Write. Of several entity tags it picks the current one. The commit compares again.
func (c *Call) Require(current func() string) error {
	if c.r.Header.Get("If-None-Match") != "" {
		return BadRequest("If-None-Match is only supported for GET. To create a policy without replacing one, use POST /api/v1/policies.")
	}
	values := c.r.Header.Values("If-Match")
	if len(values) == 0 {
		return nil
	}
	all, tags, ok := entityTags(values)
	tags = slices.DeleteFunc(tags, func(t entityTag) bool { return t.weak || t.text == "" || t.text == "*" }) // these match nothing
	switch {
	case !ok:
		return BadRequest("If-Match must be * or an ETag in double quotes, not " + Quote(strings.Join(values, ", ")) + ".")
	case all:
		c.Write.IfMatch = "*"
	case len(tags) == 0:
		return ErrPrecondition
	case len(tags) == 1:
		c.Write.IfMatch = tags[0].text
	default:
		c.Write.IfMatch = tags[max(0, slices.Index(tags, entityTag{text: current()}))].text
	}
	return nil
}

// setETag tags the response, unless the handler has failed.
func (c *Call) setETag(etag string, err error) {
	if err == nil {
		c.Header().Set("ETag", `"`+etag+`"`)
	}
}

// checkModified turns the response into a 304 if If-None-Match names etag.
func (c *Call) checkModified(etag string) {
	all, tags, _ := entityTags(c.r.Header.Values("If-None-Match"))
	if all || slices.ContainsFunc(tags, func(t entityTag) bool { return t.text == etag }) {
		c.status = http.StatusNotModified
	}
}

// entityTag is an entity tag without its quotes (RFC 9110, section 8.8.3).
type entityTag struct {
	weak bool
	text string
}

// entityTags parses the values of If-Match or If-None-Match: all is *. ok is false for what is neither that nor a list of at
// least one tag.
func entityTags(values []string) (all bool, tags []entityTag, ok bool) {
	text := strings.Join(values, ",")
	if strings.Trim(text, " \t") == "*" {
		return true, nil, true
	}
	for {
		text = strings.TrimLeft(text, " \t,")
		if text == "" {
			return false, tags, len(tags) > 0
		}
		quoted, weak := strings.CutPrefix(text, "W/")
		if !strings.HasPrefix(quoted, `"`) {
			return false, nil, false
		}
		tag, rest, closed := strings.Cut(quoted[1:], `"`)
		text = strings.TrimLeft(rest, " \t")
		if !closed || text != "" && text[0] != ',' {
			return false, nil, false
		}
		tags = append(tags, entityTag{weak, tag})
	}
}

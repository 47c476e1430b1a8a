package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const maxNote = 4096 // bytes

// Write says who asks for a change, why, and on which condition.
type Write struct {
	Context context.Context
	Who     string // the token's name
	From    string // the caller's address
	Note    string
	IfMatch string // empty, "*" or an unquoted ETag
	DryRun  bool

	answer http.Header
}

// SetRevision names the store's revision in the response.
func (x *Write) SetRevision(n uint64) { setRevision(x.answer, n) }

func setRevision(h http.Header, n uint64) { h.Set("Weir-Revision", strconv.FormatUint(n, 10)) }

// writeOf describes a request that changes something. The Write is never nil.
func writeOf(w http.ResponseWriter, r *http.Request) (*Write, error) {
	x := &Write{Context: r.Context(), Who: who(r).name, From: r.RemoteAddr, answer: w.Header()}
	if r.URL.Query().Has("dry_run") && !strings.HasPrefix(r.Pattern, "/api/v1/changes") {
		return x, badRequest("This call has no dry run; POST /api/v1/changes has.")
	}
	return x, x.setNote(cmp.Or(r.Header.Get("Weir-Note"), r.URL.Query().Get("note")))
}

func (x *Write) setNote(note string) error {
	x.Note = strings.Join(strings.Fields(note), " ")
	if len(x.Note) > maxNote || !utf8.ValidString(x.Note) || strings.ContainsFunc(x.Note, unicode.IsControl) {
		return badRequest(fmt.Sprintf("A note is UTF-8 text of at most %d bytes, without control characters.", maxNote))
	}
	return nil
}

// emptyWrite is writeOf for a call without a body.
func emptyWrite(w http.ResponseWriter, r *http.Request) (*Write, error) {
	x, err := writeOf(w, r)
	return x, cmp.Or(err, readNothing(w, r))
}

// textWrite is writeOf for a call with a body.
func textWrite(w http.ResponseWriter, r *http.Request, limit int64, media ...string) (*Write, []byte, error) {
	x, badWrite := writeOf(w, r)
	body, err := read(w, r, limit, media...)
	return x, body, cmp.Or(badWrite, err)
}

// require reads r's If-Match. Of several entity tags it picks the current one; the controller compares again when it commits.
func (x *Write) require(r *http.Request, current func() string) error {
	if r.Header.Get("If-None-Match") != "" {
		return badRequest("If-None-Match is for GET; POST /api/v1/policies creates and never replaces.")
	}
	values := r.Header.Values("If-Match")
	if len(values) == 0 {
		return nil
	}
	all, tags, ok := entityTags(values)
	tags = slices.DeleteFunc(tags, func(t entityTag) bool { return t.weak || t.text == "" || t.text == "*" }) // these match nothing
	switch {
	case !ok:
		return badRequest("If-Match must be * or an ETag in double quotes, not " + quote(strings.Join(values, ", ")) + ".")
	case all:
		x.IfMatch = "*"
	case len(tags) == 0:
		return ErrPrecondition
	case len(tags) == 1:
		x.IfMatch = tags[0].text
	default:
		x.IfMatch = tags[max(0, slices.Index(tags, entityTag{text: current()}))].text
	}
	return nil
}

// sendTagged sends view with its ETag, unless there is an error.
func sendTagged(w http.ResponseWriter, status int, view any, etag string, err error) error {
	if err != nil {
		return err
	}
	w.Header().Set("ETag", `"`+etag+`"`)
	return send(w, status, "application/json", view)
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

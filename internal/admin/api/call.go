package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"weir/internal/base/printable"
	"weir/internal/control/overlay"
	"weir/internal/usage/invoice"
)

const (
	mediaJSON    = "application/json"
	mediaProblem = "application/problem+json"
	mediaText    = "text/plain; charset=utf-8"

	revisionHeader = "Weir-Revision"
	maxNote        = 4096     // bytes
	maxIndented    = 32 << 20 // bytes of JSON; indenting more would triple a response that only programs read
)

// Call is one request as its handler sees it.
type Call struct {
	// Write describes the change that is asked for. It is nil for GET.
	Write *Write

	spec     *Spec
	w        http.ResponseWriter
	r        *http.Request
	who      Caller
	log      *slog.Logger
	status   int
	answered bool
	action   string // for the audit log
	details  []any

	checkReach func(*Write) error // the route's; may be nil
}

// Context ends when the caller leaves.
func (c *Call) Context() context.Context { return c.r.Context() }

// Caller returns who sent the request.
func (c *Call) Caller() Caller { return c.who }

// Header returns the response's header.
func (c *Call) Header() http.Header { return c.w.Header() }

// SetRevision names the control store's revision in the response.
func (c *Call) SetRevision(n uint64) { setRevision(c.Header(), n) }

// Audit adds pairs of name and value to the call's line in the audit log. They must hold no secret.
func (c *Call) Audit(details ...any) { c.details = append(c.details, details...) }

// Delegate lets h answer. The handler's response is then ignored.
func (c *Call) Delegate(h http.Handler) {
	c.answered = true
	h.ServeHTTP(c.w, c.r)
}

// audit logs a change: who asked, for what, from where, and the outcome.
func (c *Call) audit(err error) {
	if c.action == "" || c.Write.DryRun {
		return
	}
	level := slog.LevelInfo
	result := "done"
	if err != nil {
		if !c.spec.LogFaults {
			err = placesOnly(err)
		}
		level = slog.LevelWarn
		result = brief(err)
	}
	log := c.log.With("who", c.who.Name, "from", c.r.RemoteAddr, "action", c.action).With(c.details...)
	if revision := c.Header().Get(revisionHeader); revision != "" {
		log = log.With("revision", revision)
	}
	log.Log(c.Context(), level, "admin change", "result", result)
}

// forbid logs a request whose role is too low, and returns its 403.
func (c *Call) forbid(why, roles string) *Problem {
	path := c.r.URL.Path
	if c.r.PathValue("key") != "" { // a key may be somebody's secret
		path = c.spec.Path()
	}
	c.log.Warn("admin change refused", "who", c.who.Name, "from", c.r.RemoteAddr, "method", c.r.Method, "path", path)
	detail := fmt.Sprintf("The token %s %s requires the %s role.", Quote(c.who.Name), why, roles)
	if c.who.Restriction != "" {
		detail = fmt.Sprintf("This request requires the %s role. %s", roles, c.who.Restriction)
	}
	return &Problem{Status: http.StatusForbidden, Detail: detail}
}

// send answers with a body that is not JSON. The handler's response is then ignored.
func (c *Call) send(media string, body []byte) {
	c.answered = true
	sendBytes(c.w, c.status, media, body)
}

// respond sends a handler's response, unless the call has been answered.
func (c *Call) respond(response any) {
	statement, isStatement := response.(*invoice.Statement)
	profile, isProfile := response.(Profile)
	switch text, isText := response.(Text); {
	case c.answered:
	case c.spec.previews && c.Write.DryRun:
		sendJSON(c.w, http.StatusOK, mediaJSON, c.Write.Preview)
	case c.status == http.StatusNoContent || c.status == http.StatusNotModified:
		c.w.WriteHeader(c.status)
	case isText:
		c.send(mediaText, []byte(text))
	case isProfile:
		c.send(mediaProfile, profile)
	case isStatement && len(statement.Invoices) > maxBuffered:
		streamStatement(c.w, statement)
	default:
		sendJSON(c.w, c.status, mediaJSON, response)
	}
}

// jsonBuffers holds the two forms of a response.
type jsonBuffers struct {
	compact  bytes.Buffer
	indented []byte
}

var spareJSONBuffers = sync.Pool{New: func() any { return new(jsonBuffers) }}

// A usualEncoder is a response that can append what json.Marshal returns for it, if it has its usual form.
type usualEncoder interface {
	isUsual() bool
	appendUsual([]byte) []byte
}

// encode returns the compact form of v, with a final newline.
func (b *jsonBuffers) encode(v any) []byte {
	b.compact.Reset()
	if r, ok := v.(usualEncoder); ok && r.isUsual() {
		b.compact.Write(r.appendUsual(b.compact.AvailableBuffer()))
		b.compact.WriteByte('\n')
	} else if err := json.NewEncoder(&b.compact).Encode(v); err != nil {
		panic("BUG: answer: " + err.Error())
	}
	return b.compact.Bytes()
}

// sendJSON marshals v first, so that a value that can't be marshalled panics with nothing sent, which gives 500.
func sendJSON(w http.ResponseWriter, status int, media string, v any) {
	b := spareJSONBuffers.Get().(*jsonBuffers)
	body := b.encode(v)
	if len(body) <= MaxJSON {
		defer spareJSONBuffers.Put(b)
	}
	if len(body) <= maxIndented {
		b.indented = appendIndented(b.indented[:0], body)
		body = b.indented
	}
	sendBytes(w, status, media, printable.JSON(body))
}

func sendBytes(w http.ResponseWriter, status int, media string, body []byte) {
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // it fails only if the client has left
}

// Write says who asks for a change, why, and on which condition.
type Write struct {
	Context context.Context
	Who     string // the token's name
	From    string // the caller's address
	Note    string
	IfMatch string // empty, "*" or an unquoted ETag
	DryRun  bool
	Local   bool // the caller wants to change only this gateway
	Undo    overlay.UndoOptions

	UnchangedSince *uint64 // if set, the write fails if one of its entries has changed after that revision
	Preview        Preview // the commit of a dry run fills it in

	answer http.Header
}

// SetRevision names the store's revision in the response.
func (x *Write) SetRevision(n uint64) { setRevision(x.answer, n) }

func setRevision(h http.Header, n uint64) { h.Set(revisionHeader, strconv.FormatUint(n, 10)) }

func (x *Write) setNote(note string) error {
	x.Note = strings.Join(strings.Fields(note), " ")
	if len(x.Note) > maxNote || !utf8.ValidString(x.Note) || strings.ContainsFunc(x.Note, unicode.IsControl) {
		return BadRequest(fmt.Sprintf("The note must be UTF-8 text of at most %d bytes, without control characters.", maxNote))
	}
	return nil
}

package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"weir/analytics"
	"weir/config"
	"weir/control"
	"weir/overlay"
)

// problem is an error as clients see it (RFC 9457).
type problem struct {
	Type   string         `json:"type"`
	Title  string         `json:"title"`
	Status int            `json:"status"`
	Detail string         `json:"detail,omitempty"`
	Faults []config.Fault `json:"faults,omitempty"` // every fault of a body, with its place

	// A 412 shows what the other writer did.
	ETag    string          `json:"etag,omitempty"`
	Current any             `json:"current,omitempty"`
	Change  *overlay.Change `json:"change,omitempty"`

	retry bool
}

func (p problem) Error() string { return p.Detail }

const malformed = "The request body is malformed."

func badRequest(detail string, faults ...config.Fault) error {
	return problem{Status: http.StatusBadRequest, Detail: detail, Faults: faults}
}

// A handler either sends a response or returns an error, which ServeHTTP sends as a problem.
type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h(w, r); err != nil {
		sendProblem(w, problemOf(err))
	}
}

func sendProblem(w http.ResponseWriter, p problem) {
	if p.retry {
		w.Header().Set("Retry-After", "1")
	}
	if p.ETag != "" {
		w.Header().Set("ETag", p.ETag)
	}
	p.Type, p.Title = "about:blank", http.StatusText(p.Status)
	_ = send(w, p.Status, "application/problem+json", p) // a problem always marshals
}

// result sends v unless there is an error.
func result(w http.ResponseWriter, v any, err error) error {
	if err != nil {
		return err
	}
	return sendJSON(w, v)
}

func sendJSON(w http.ResponseWriter, v any) error {
	return send(w, http.StatusOK, "application/json", v)
}

// send marshals v before it answers, so that a value that can't be marshalled is a panic with nothing sent: 500.
func send(w http.ResponseWriter, status int, media string, v any) error {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic("BUG: answer: " + err.Error())
	}
	return sendBytes(w, status, media, append(body, '\n'))
}

func sendText(w http.ResponseWriter, s string) error {
	return sendBytes(w, http.StatusOK, "text/plain; charset=utf-8", []byte(s))
}

func sendBytes(w http.ResponseWriter, status int, media string, body []byte) error {
	h := w.Header()
	h.Set("Content-Type", media)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client is gone: nobody to tell
	return nil
}

// brief returns err in one line: of the faults of a file, the first and how many there are.
func brief(err error) string {
	var faults config.Faults
	if errors.As(err, &faults) && len(faults) > 1 {
		return fmt.Sprintf("%v (first of %d faults)", faults[0], len(faults))
	}
	return err.Error()
}

// placesOnly drops the messages of faults, because they quote the request's body and its secrets.
func placesOnly(err error) error {
	faults, ok := errors.AsType[config.Faults](err)
	if !ok {
		return err
	}
	places := slices.Clone(faults)
	for i, f := range places {
		places[i].Message = cmp.Or(f.Path, "the text") + " was refused"
	}
	return places
}

// problemOf maps an error to its status. Unknown errors give 500.
func problemOf(err error) problem {
	if p, ok := errors.AsType[problem](err); ok {
		return p
	}
	var faults config.Faults
	p := problem{Status: http.StatusInternalServerError, Detail: err.Error()}
	switch {
	case errors.Is(err, ErrNotFound), errors.Is(err, analytics.ErrNotFound):
		p.Status = http.StatusNotFound
	case errors.Is(err, ErrInvalid), errors.Is(err, analytics.ErrInvalid):
		p.Status = http.StatusBadRequest
	case errors.Is(err, ErrConflict):
		p.Status = http.StatusConflict
	case errors.Is(err, ErrPrecondition):
		p.Status = http.StatusPreconditionFailed
		if stale, ok := errors.AsType[*overlay.StaleError](err); ok {
			if p.Current, p.Change = stale.Current, stale.Change; stale.ETag != "" {
				p.ETag = `"` + stale.ETag + `"`
			}
		}
	case errors.Is(err, control.ErrUncertain):
		p.Status, p.Detail = http.StatusGatewayTimeout, p.Detail+"; GET /api/v1/changes shows the outcome once the store is back"
	case errors.Is(err, control.ErrAway), errors.Is(err, control.ErrRewound):
		p.Status, p.Detail, p.retry = http.StatusServiceUnavailable, p.Detail+"; nothing was changed", true
	case errors.Is(err, control.ErrTooLarge):
		p.Status = http.StatusRequestEntityTooLarge
	case errors.Is(err, ErrUnavailable):
		p.Status = http.StatusServiceUnavailable
	case errors.As(err, &faults):
		p.Status, p.Detail = http.StatusUnprocessableEntity, brief(err)
	}
	p.Faults = faults
	return p
}

// quote shows what a client sent, cut short.
func quote(s string) string {
	if len(s) > 100 {
		s = s[:100] + "…"
	}
	return fmt.Sprintf("%q", s)
}

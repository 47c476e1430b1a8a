package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/monitor/analytics"
)

// A handler's errors wrap these to select a status. The client sees the full text.
var (
	ErrNotFound     = overlay.ErrNotFound                   // 404
	ErrConflict     = overlay.ErrConflict                   // 409
	ErrPrecondition = overlay.ErrPrecondition               // 412
	ErrInvalid      = errors.New("invalid request")         // 400
	ErrUnavailable  = errors.New("temporarily unavailable") // 503
)

// Problem is an error as clients see it (RFC 9457).
type Problem struct {
	Type   string         `json:"type" doc:"The RFC 9457 problem type. It is urn:weir:problem:reach if a change was refused because it would not reach the intended gateways, and otherwise about:blank."`
	Title  string         `json:"title" doc:"The HTTP status text, such as Not Found."`
	Status int            `json:"status" doc:"The HTTP status code."`
	Detail string         `json:"detail,omitempty" doc:"A description of what went wrong."`
	Faults []config.Fault `json:"faults,omitempty" doc:"The validation errors, each with its location."`

	Message string `json:"message,omitempty" doc:"The detail for someone who fills in a form, without the error's class, positions in the body, and advice about other API calls. Omitted if that changes nothing."`

	// A 412 shows what the other writer did.
	ETag    string          `json:"etag,omitempty" doc:"The resource's current ETag. Present only in a 412 response."`
	Current any             `json:"current,omitempty" doc:"The resource's current value. Present only in a 412 response."`
	Change  *overlay.Change `json:"change,omitempty" doc:"The change that caused the conflict. Present only in a 412 response."`

	retry bool
}

func (p *Problem) Error() string { return p.Detail }

const malformed = "The request body is malformed."

// BadRequest returns a 400.
func BadRequest(detail string, faults ...config.Fault) error {
	return &Problem{Status: http.StatusBadRequest, Detail: detail, Faults: faults}
}

// Unprocessable returns err as a 422.
func Unprocessable(err error) error {
	p := ProblemOf(err)
	p.Status = http.StatusUnprocessableEntity
	return p
}

func busy(atOnce int) error {
	detail := fmt.Sprintf("Too many requests for this operation are in progress (the limit is %d). Try again shortly.", atOnce)
	return &Problem{Status: http.StatusServiceUnavailable, Detail: detail, retry: true}
}

// SendProblem answers with p.
func SendProblem(w http.ResponseWriter, p *Problem) {
	if p.retry {
		w.Header().Set("Retry-After", "1")
	}
	if p.ETag != "" {
		w.Header().Set("ETag", p.ETag)
	}
	p.Type = cmp.Or(p.Type, "about:blank")
	p.Title = http.StatusText(p.Status)
	sendJSON(w, p.Status, mediaProblem, p)
}

// ProblemOf maps an error to its status. Unknown errors give 500.
func ProblemOf(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	var faults config.Faults
	p := &Problem{Status: http.StatusInternalServerError, Detail: err.Error()}
	switch {
	case errors.Is(err, ErrNotFound), errors.Is(err, analytics.ErrNotFound):
		p.Status = http.StatusNotFound
	case errors.Is(err, ErrInvalid), errors.Is(err, analytics.ErrInvalid):
		p.Status = http.StatusBadRequest
	case errors.Is(err, ErrConflict):
		p.Status = http.StatusConflict
		p.Message = conflictMessage(err)
	case errors.Is(err, ErrPrecondition):
		p.Status = http.StatusPreconditionFailed
		p.showOtherWriter(err)
	case errors.Is(err, control.ErrUncertain):
		p.Status = http.StatusGatewayTimeout
		p.Detail += "; check GET /api/v1/changes for the outcome once the control store is available"
	case errors.Is(err, control.ErrAway), errors.Is(err, control.ErrRewound):
		p.Status = http.StatusServiceUnavailable
		p.Detail += "; nothing was changed"
		if errors.Is(err, control.ErrRewound) {
			p.Detail += ". Run weir control status for the next step"
		}
		p.retry = true
	case errors.Is(err, control.ErrTooLarge):
		p.Status = http.StatusRequestEntityTooLarge
	case errors.Is(err, ErrUnavailable):
		p.Status = http.StatusServiceUnavailable
	case errors.As(err, &faults):
		p.Status = http.StatusUnprocessableEntity
		p.Detail = brief(err)
		p.Faults = faults
		p.Message = faultsMessage(faults)
	}
	return p
}

func conflictMessage(err error) string {
	if taken, ok := errors.AsType[*overlay.TakenError](err); ok {
		return taken.Message()
	}
	return strings.TrimPrefix(err.Error(), ErrConflict.Error()+": ")
}

// faultsMessage is like brief, but leaves out the position.
func faultsMessage(faults config.Faults) string {
	if len(faults) == 0 {
		return ""
	}
	first := faults[0]
	first.File = ""
	if strings.HasPrefix(first.Message, first.Path) {
		first.Path = ""
	}
	return brief(append(config.Faults{first}, faults[1:]...))
}

func (p *Problem) showOtherWriter(err error) {
	stale, ok := errors.AsType[*overlay.StaleError](err)
	if !ok {
		return
	}
	p.Current = stale.Current
	p.Change = stale.Change
	if stale.ETag != "" {
		p.ETag = `"` + stale.ETag + `"`
	}
}

// brief returns err in one line. Of several validation errors it shows the first, and how many there are.
func brief(err error) string {
	var faults config.Faults
	if errors.As(err, &faults) && len(faults) > 1 {
		return fmt.Sprintf("%v (first of %d errors)", faults[0], len(faults))
	}
	return err.Error()
}

// placesOnly drops the messages of validation errors, because they quote the request's body and its secrets.
func placesOnly(err error) error {
	faults, ok := errors.AsType[config.Faults](err)
	if !ok {
		return err
	}
	places := slices.Clone(faults)
	for i, f := range places {
		places[i].Message = cmp.Or(f.Path, "the request body") + " was refused"
	}
	return places
}

// Quote shows what a client sent, cut short.
func Quote(s string) string {
	if len(s) > 100 {
		s = s[:100] + "…"
	}
	return fmt.Sprintf("%q", s)
}

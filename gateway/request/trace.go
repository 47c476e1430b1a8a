package request

import (
	"math/rand/v2"
	"strings"

	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// Trace is a request's W3C trace context.
type Trace struct {
	ID        [16]byte
	Parent    [8]byte // the client's span; zero if the trace starts here
	Span      [8]byte // the request's own span, if Recording
	Flags     byte    // as endpoints get them
	Continued bool    // the client sent a valid traceparent
	HasState  bool    // the client's tracestate is valid, and is sent on
	Sampled   bool    // the request's spans will be exported
	Recording bool    // they may be, so Stages is filled
	timed     bool    // each stage reads the clock
}

// Stage is a part of a request's time. It lasts until the next one starts.
type Stage struct {
	Name  string
	Start mono.Time

	// Only for StageAttempt.
	Span                    [8]byte
	Pool, Endpoint, Address string
	TLS                     bool
	Code                    grpc.Code
	Status                  int
	Fault, Error            string // why no response came: in one word, and in full
}

// The names of stages.
const (
	StageToken     = "token"
	StageLimits    = "limits"
	StageCache     = "cache"
	StageBody      = "request body"
	StageBandwidth = "bandwidth"
	StageQueue     = "queue"
	StagePause     = "pause"
	StageAttempt   = "attempt"
	StageBackoff   = "backoff"
	StageResponse  = "response"
)

// readTrace continues the client's trace or starts one, and decides whether to sample it.
func (r *Request) readTrace() {
	t, continued := &r.Trace, false
	if v, ok := r.Known(http1.Traceparent); ok && r.Head.Next("traceparent", r.Head.First(http1.Traceparent)+1) < 0 {
		t.ID, t.Parent, t.Flags, continued = telemetry.ParseTraceparent(v)
		t.Flags &= telemetry.FlagSampled | telemetry.FlagRandom // unknown flags must not be sent on
	}
	t.Continued = continued
	if !continued {
		t.ID = telemetry.NewTraceID()
	} else if _, ok := r.Known(http1.Tracestate); ok {
		var room [4]string
		t.HasState = telemetry.ValidTracestate(r.appendValues(room[:0], http1.Tracestate))
	}
	c := r.Tracing
	if c == nil {
		return
	}
	if follows := continued && (c.Parent == "follow" || c.Parent == "trusted" && r.Trusted); !follows {
		t.Flags &^= telemetry.FlagSampled
		if !r.NoSpans && rand.Float64() < float64(c.Sample) { // not by the trace id, which a client can choose
			t.Flags |= telemetry.FlagSampled
		}
	}
	if r.NoSpans {
		return
	}
	t.Sampled = t.Flags&telemetry.FlagSampled != 0
	t.timed = t.Sampled
	if t.Recording = t.Sampled || c.Errors; t.Recording {
		t.Span, r.Stages = telemetry.NewSpanID(), append(r.Stages[:0], Stage{Name: StageLimits, Start: r.Start})
	}
}

// Tracestate returns the client's tracestate if it is valid.
func (r *Request) Tracestate() string {
	if !r.Trace.HasState {
		return ""
	}
	return strings.Join(r.appendValues(nil, http1.Tracestate), ",")
}

// AppendTraceparent appends the traceparent for an endpoint. It names the current attempt's span, or the request's outside of one.
func (r *Request) AppendTraceparent(dst []byte) []byte {
	var span [8]byte
	switch {
	case r.Trace.Recording && r.Stage().Name == StageAttempt:
		span = r.Stage().Span
	case r.Trace.Recording:
		span = r.Trace.Span
	case r.NoSpans && r.Trace.Continued: // the endpoint's spans must not hang from one that is never exported
		span = r.Trace.Parent
	default:
		span = telemetry.NewSpanID()
	}
	return telemetry.AppendTraceparent(dst, r.Trace.ID, span, r.Trace.Flags)
}

// Stage returns the current stage of a request whose trace is Recording.
func (r *Request) Stage() *Stage { return &r.Stages[len(r.Stages)-1] }

// NoteCallStatus gives the last attempt the gRPC status from its trailers.
func (r *Request) NoteCallStatus(code grpc.Code) {
	for i := len(r.Stages) - 1; r.Trace.Recording && i >= 0; i-- {
		if r.Stages[i].Name == StageAttempt {
			r.Stages[i].Code = code
			return
		}
	}
}

// TimeStages precedes slow work that does not read the clock, so that the trace of a failure does not blame a later stage for it.
func (r *Request) TimeStages() { r.Trace.timed = r.Trace.Recording }

// Enter starts a stage. at is the caller's latest reading of the clock, which is read again only if sampled or after TimeStages.
func (r *Request) Enter(stage string, at mono.Time) {
	if r.Trace.Recording {
		r.enter(stage, at)
	}
}

// EnterNow is Enter for a caller that has not read the clock. It notes the stage only if Enter would read it.
func (r *Request) EnterNow(stage string) {
	if r.Trace.timed {
		r.enter(stage, 0)
	}
}

func (r *Request) enter(stage string, at mono.Time) {
	if r.Trace.timed {
		at = mono.Now()
	}
	if last := r.Stage(); last.Name != stage {
		r.Stages = append(r.Stages, Stage{Name: stage, Start: max(at, last.Start)})
	}
}

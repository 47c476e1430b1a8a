package api

import (
	"cmp"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
)

// Role is what a caller may do. A higher role includes the lower ones.
type Role uint8

// The roles, lowest first. Registrar stands apart: it may call only the endpoints that are ForRegistrar.
const (
	Public    Role = iota // needs no token
	Scraper               // may only read /metrics
	Registrar             // may only manage customers and their keys
	Viewer
	Checker // may also spend through POST /api/v1/check
	Admin
)

// String returns the role as admin.tokens spells it.
func (r Role) String() string {
	return [...]string{"public", "metrics", "customers", "viewer", "checker", "admin"}[r]
}

// None is the type of a request without parameters, and of a response without a body (204).
type None struct{}

// Text is a response in text/plain.
type Text string

// Spec describes an endpoint.
type Spec struct {
	Pattern string // method and path, such as "GET /api/v1/policies/{name}"
	Role    Role   // the lowest role that may call it
	Summary string
	Audit   string // the action that the audit log names; empty: calls are not logged
	Stores  bool   // it changes the control store, so it takes the parameter local; see Route.WithReachCheck

	ForRegistrar bool // the role Registrar may call it too

	Statuses []int             // that carry the response type, the usual one first; default: 200, or 204 for None
	Headers  map[string]string // describes response headers, by name
	AlsoText []string          // other media types of the response

	MaxBody int64    // bytes; default: 64 KiB
	Media   []string // of the request body; default: application/json. "" allows a missing Content-Type, "*/*" anything
	AtOnce  int      // calls that may be in progress, beyond which the answer is 503; default: any number

	// Slow gives the call SlowTimeout instead of the usual timeouts, and lets its response be as large as MaxSlowResponse.
	Slow bool

	Lenient   bool // ignores unknown query parameters and an unexpected body, as released versions did
	LogFaults bool // validation errors quote no request body, so the audit log may show them

	request, response reflect.Type
	previews          bool // see Route.WithPreview

	// For the OpenAPI document.
	configType   string       // a text body has the keys of this type of package config
	noDimensions bool         // the parameters of an ItemsQuery have no effect
	parameters   reflect.Type // a struct that describes the fixed names within a query:"*" field
}

// Method returns the HTTP method.
func (s *Spec) Method() string {
	method, _, _ := strings.Cut(s.Pattern, " ")
	return method
}

// Path returns the path, with its {parameters}.
func (s *Spec) Path() string {
	_, path, _ := strings.Cut(s.Pattern, " ")
	return path
}

// Endpoint is a method and a path, with the types of its request and its response.
type Endpoint[Request, Response any] struct{ *Spec }

// endpoint fills in the defaults of s.
func endpoint[Request, Response any](s Spec) Endpoint[Request, Response] {
	s.request = reflect.TypeFor[Request]()
	s.response = reflect.TypeFor[Response]()
	s.MaxBody = cmp.Or(s.MaxBody, MaxJSON)
	if s.Media == nil {
		s.Media = []string{mediaJSON}
	}
	if s.Statuses == nil {
		s.Statuses = []int{http.StatusOK}
	}
	if s.response == reflect.TypeFor[None]() {
		s.Statuses = []int{http.StatusNoContent}
	}
	return Endpoint[Request, Response]{&s}
}

// Caller is who sent a request.
type Caller struct {
	Name string // of the token
	Role Role

	Restriction string // the reason why a caller without a token is not an admin, and the remedy
}

// Route is an endpoint with its handler.
type Route struct {
	*Spec
	serve      func(*Call) error
	checkReach func(*Write) error // may be nil
}

// Serve answers a request. It checks the caller's role, and writes changes and refusals to log.
func (route Route) Serve(w http.ResponseWriter, r *http.Request, who Caller, log *slog.Logger) {
	c := &Call{spec: route.Spec, w: w, r: r, who: who, log: log, status: route.Statuses[0], action: route.Audit}
	c.checkReach = route.checkReach
	if who.Role == Scraper && route.Role > Scraper {
		SendProblem(w, c.forbid("can only read /metrics. This request", route.Role.String()))
		return
	}
	isRegistrars := who.Role == Registrar && (route.ForRegistrar || route.Role == Public)
	if who.Role == Registrar && !isRegistrars {
		SendProblem(w, c.forbid("can only manage customers and their API keys. This request", route.Role.String()))
		return
	}
	if who.Role < route.Role && !isRegistrars {
		SendProblem(w, c.forbid("cannot perform admin operations. This request", "admin"))
		return
	}
	if err := route.serve(c); err != nil {
		SendProblem(w, ProblemOf(err))
	}
}

// Handle returns the route that decodes and validates a request, calls handler, and sends its response or its error.
func Handle[Request, Response any](e Endpoint[Request, Response], handler func(*Call, Request) (Response, error)) Route {
	fields := fieldsOf(reflect.TypeFor[Request]())
	permits := make(chan struct{}, e.AtOnce)
	return Route{Spec: e.Spec, serve: func(c *Call) error {
		if e.AtOnce > 0 {
			select {
			case permits <- struct{}{}:
				defer func() { <-permits }()
			default:
				return busy(e.AtOnce)
			}
		}
		var request Request
		if err := c.decode(&request, fields); err != nil {
			return err
		}
		if err := c.requireReach(); err != nil {
			c.audit(err)
			return err
		}
		if e.Slow {
			defer c.allowSlow()()
		}
		response, err := handler(c, request)
		c.audit(err)
		if err == nil {
			c.repeatWarning(&response)
			c.respond(response)
		}
		return err
	}}
}

// Show is Handle for an endpoint that takes no parameters and can't fail.
func Show[Response any](e Endpoint[None, Response], view func() Response) Route {
	return Handle(e, func(*Call, None) (Response, error) { return view(), nil })
}

// Do is Handle for an endpoint whose response has no body.
func Do[Request any](e Endpoint[Request, None], handler func(*Call, Request) error) Route {
	return Handle(e, func(c *Call, request Request) (None, error) { return None{}, handler(c, request) })
}

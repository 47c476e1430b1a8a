// Package modelapi knows where the APIs of language models keep their numbers. It does no I/O, and translates nothing.
//
// Each API is a table of calls in tables.go. A [Call] estimates a request's tokens from its JSON, and reads the real ones from the
// values that package jsonpick keeps of the response.
package modelapi

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
	"weir/internal/match/jsonpick"
)

// Call is one kind of request of an API. It is immutable.
type Call struct {
	Free bool // It makes no model work, so it has no tokens.

	// IgnoresType says that the server reads JSON whatever the Content-Type is, so no body can be taken for a form.
	IgnoresType bool

	// Edit is what must change in the request's JSON for the response to report its usage.
	Edit config.JSONTransform

	// MayLackUsage says that a stream or an embedding without usage is no fault of the server. It costs a guess.
	MayLackUsage bool

	asksForUsage bool // whether Edit adds the usage event to a stream

	path    *regexp.Regexp
	methods []string
	hiders  []string // parameters and headers by which a client could hide the usage

	request  requestFields
	response responseFields
	paths    *jsonpick.Paths
}

// Unknown stands for a request that no table lists. It is not free.
var Unknown = metered("", requestFields{generates: true}, responseFields{})

// API is the table of one API.
type API struct {
	KeyHeader string // Its SDKs send the key in this header, if not in Authorization or X-Api-Key. It is in lower case.
	KeyParam  string // Its documentation sends the key in this parameter, if in any.
	Calls     []*Call

	dialect Dialect // shape of its error objects
}

// Set is the APIs that a route serves.
type Set []*API

// Named returns the APIs with these names, which must have passed validation.
func Named(names []string) (s Set) {
	for _, name := range names {
		s = append(s, apis[name])
	}
	return s
}

// Calls returns the calls of all APIs in the set.
func (s Set) Calls() (all []*Call) {
	for _, api := range s {
		all = append(all, api.Calls...)
	}
	return all
}

// Find returns the call for the method and the path that a server gets, or Unknown.
func (s Set) Find(method string, path []byte) *Call {
	found := Unknown
	for _, api := range s {
		for _, c := range api.Calls {
			switch {
			case !c.path.Match(path):
			case slices.Contains(c.methods, method) && !c.Free:
				return c
			case method == http.MethodOptions:
				return preflight
			case !c.Free: // No free call may reach a path that costs something.
				return Unknown
			case slices.Contains(c.methods, method):
				found = c
			}
		}
	}
	return found
}

var preflight = &Call{Free: true}

// Hider returns the name of a parameter or header in r that could remove the usage from the response, or "".
func (c *Call) Hider(r expr.Request) string {
	for _, name := range c.hiders {
		value, isParameter := r.Query(name)
		_, isHeader := r.Header(name)
		isReadable := strings.HasSuffix(name, "alt") && (value == "sse" || strings.HasPrefix(value, "json")) // It chooses the format.
		if isParameter && !isReadable || isHeader {
			return name
		}
	}
	return ""
}

// pattern compiles the end of a path. Providers and proxies put segments of their own before it, as in /openai/v1.
// In end, ^ stands for no such segments.
func pattern(end string) *regexp.Regexp { return regexp.MustCompile(`^(/[\w.@-]+)*` + end + `$`) }

func free(end string, methods ...string) *Call {
	return &Call{Free: true, path: pattern(end), methods: methods}
}

func metered(end string, request requestFields, response responseFields) *Call {
	return &Call{
		path:     pattern(end),
		methods:  []string{http.MethodPost},
		request:  request,
		response: response,
		paths:    response.compile(),
	}
}

func (c *Call) editing(edit config.JSONTransform) *Call {
	c.Edit = edit
	return c
}

func (c *Call) ignoringType() *Call {
	c.IgnoresType = true
	return c
}

func (c *Call) withOptionalUsage() *Call {
	c.MayLackUsage = true
	return c
}

func (c *Call) hiddenBy(names ...string) *Call {
	c.hiders = names
	return c
}

// path is the place of a JSON value.
type path = []jsondoc.Step

// at compiles the paths of a table.
func at(texts ...string) (all []path) {
	for _, text := range texts {
		steps, err := jsondoc.ParsePath(text)
		if err != nil {
			panic("BUG: modelapi: " + err.Error())
		}
		all = append(all, steps)
	}
	return all
}

// maxTokens bounds each count, so that sums and products of a few can't overflow.
const maxTokens = 1e12

package request

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"weir/internal/http1"
)

// This file reads the header fields and the query parameter that make some applications treat a request as another method.

// CommonMethods are the methods that applications usually accept in an override.
var CommonMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions,
}

var (
	methodFields = []string{"x-http-method-override", "x-http-method", "x-method-override"}
	methodParams = []string{"_method"}
)

// OverridesMethod reports whether the request has a field or parameter that makes some endpoints take it for another method.
func (r *Request) OverridesMethod() bool { return r.methodOverrides() != nil }

// OverridingMethods returns those of the methods that the request asks for in an override, except its own.
func (r *Request) OverridingMethods(methods []string) (found []string) {
	overrides := r.methodOverrides()
	if overrides == nil {
		return nil
	}
	isSeparator := func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) && c != '-' && c != '_' }
	asked := strings.FieldsFunc(strings.ToUpper(strings.Join(overrides, ",")), isSeparator)
	for _, method := range methods {
		if method != r.Method() && slices.Contains(asked, strings.ToUpper(method)) {
			found = append(found, method)
		}
	}
	return found
}

// methodOverrides returns the text of each override. Applications disagree on which one counts if there are several.
func (r *Request) methodOverrides() (overrides []string) {
	for piece := range strings.SplitSeq(r.RawQuery, "&") {
		if !NamesParam(piece, methodParams) {
			continue
		}
		for part := range strings.SplitSeq(piece, ";") {
			decoded, _ := url.QueryUnescape(part) // A value with an invalid escape is not a method.
			overrides = append(overrides, decoded)
		}
	}
	for i := range r.Head.Fields {
		for _, name := range methodFields {
			if mistakable(r.Head.Name(i), name) {
				overrides = append(overrides, http1.View(r.Head.Value(i)))
			}
		}
	}
	return overrides
}

// WithMethod returns a copy of the request that has another method. The copy is good only for finding a route.
func (r *Request) WithMethod(method string) *Request {
	other := &Request{Facts: r.Facts, values: r.values}
	other.override = method
	for i := range r.Rules.Dimensions {
		if r.Rules.Dimensions[i].IsMethod() {
			other.SetDimension(i, method)
		}
	}
	return other
}

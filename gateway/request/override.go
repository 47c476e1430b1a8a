package request

import (
	"net/url"
	"slices"
	"strings"

	"weir/gateway/verdict"
	"weir/internal/net/http1"
)

// This file reads the header fields and the query parameter that make some applications treat a request as another method.

// KnownMethods are the standard methods, and the extensions that common servers accept.
var KnownMethods = strings.Fields(`ACL BIND CHECKOUT CONNECT COPY DELETE GET HEAD LINK LOCK M-SEARCH MERGE MKACTIVITY MKCALENDAR
	MKCOL MOVE NOTIFY OPTIONS PATCH POST PROPFIND PROPPATCH PURGE PUT QUERY REBIND REPORT SEARCH SOURCE SUBSCRIBE TRACE UNBIND
	UNLINK UNLOCK UNSUBSCRIBE`)

var (
	methodFields = []string{"x-http-method-override", "x-http-method", "x-method-override"}
	methodParams = []string{"_method"}
)

// AmbiguousOverride refuses a request with overrides for several methods. Applications disagree on which one counts.
var AmbiguousOverride = verdict.Bad("the request overrides its method with more than one other method")

// OverridesMethod reports whether the request has a field or parameter that makes some endpoints take it for another method.
func (r *Request) OverridesMethod() bool {
	fields, params := overridesOf(r)
	return fields != nil || params != nil
}

// OverridingMethods returns the methods that the request asks for in overrides, except its own. The parameter counts only
// if its whole value is a known or custom method, because some APIs use it for the name of a procedure.
func (r *Request) OverridingMethods(custom []string) (methods []string) {
	fields, params := overridesOf(r)
	if fields == nil && params == nil {
		return nil
	}
	words := wordsOf(fields)
	methods = slices.Clone(words)
	for _, value := range params {
		word := strings.ToUpper(strings.TrimSpace(value))
		words = append(words, word)
		if slices.Contains(KnownMethods, word) {
			methods = append(methods, word)
		}
	}
	for _, method := range custom { // These keep the spelling that their route has.
		if word := strings.ToUpper(method); slices.Contains(words, word) {
			methods = slices.DeleteFunc(methods, func(m string) bool { return m == word })
			methods = append(methods, method)
		}
	}
	methods = slices.DeleteFunc(methods, func(method string) bool { return method == r.Method() })
	slices.Sort(methods)
	return slices.Compact(methods)
}

// wordsOf returns the words of some texts in upper case.
func wordsOf(texts []string) []string {
	isSeparator := func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' }
	return strings.FieldsFunc(strings.ToUpper(strings.Join(texts, ",")), isSeparator)
}

// overridesOf returns the values of a request's override fields, and those of its override parameters.
func overridesOf(r *Request) (fields, params []string) {
	for piece := range strings.SplitSeq(r.RawQuery, "&") {
		if !NamesParam(piece, methodParams) {
			continue
		}
		for _, part := range append(strings.Split(piece, ";"), piece) { // Only some servers split at semicolons.
			if _, value, _ := strings.Cut(part, "="); NamesParam(part, methodParams) {
				decoded, _ := url.QueryUnescape(value) // A value with an invalid escape is not a method.
				params = append(params, decoded)
			}
		}
	}
	for i := range r.Head.Fields {
		for _, name := range methodFields {
			if mistakable(r.Head.Name(i), name) {
				fields = append(fields, http1.View(r.Head.Value(i)))
			}
		}
	}
	return fields, params
}

// WithMethod returns a copy of the request that has another method. The copy is good only for finding a route.
func (r *Request) WithMethod(method string) *Request {
	other := &Request{Facts: r.Facts, values: r.values}
	other.method = method
	for i := range r.Rules.Dimensions {
		if r.Rules.Dimensions[i].IsMethod() {
			other.SetDimension(i, method)
		}
	}
	return other
}

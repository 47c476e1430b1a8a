package request

import (
	"regexp"
	"slices"
	"strings"

	"weir/internal/base/credential"
	"weir/internal/config"
)

// This file tells the cache where dimensions and credentials come from.

// perRequestHeader matches the headers in which proxies pass on the client's address or the request's ID.
var perRequestHeader = regexp.MustCompile(`^(forwarded|cf-ray|traceparent|b3|x-cloud-trace-context)$|` +
	`(forwarded-for|(real|client|connecting)-?ip|(external|viewer)-address|(request|correlation|trace|span)-?id)$`)

// IsTrusted reports whether d has a value only in requests from a trusted proxy.
func (d *Dimension) IsTrusted() bool { return d.trusted }

// IsAddressOrID reports whether d's value is the client's address or the request's ID.
func (d *Dimension) IsAddressOrID() bool {
	isOther := func(source Dimension) bool {
		isAddress := source.from == fromIP || source.from == fromClientIP
		isPassedOn := source.from == fromHeader && perRequestHeader.MatchString(source.arg)
		return !isAddress && !isPassedOn
	}
	// With a list of values, the dimension sorts clients into a few classes.
	return d.listed == nil && !slices.ContainsFunc(d.allSources(), isOther)
}

// IsCommonName reports whether d's value is the common name of the client's certificate.
func (d *Dimension) IsCommonName() bool { return d.from == fromCertCN }

// SourceHeaders returns the lower-case names of the headers that d takes its value from, without an expression.
func (d *Dimension) SourceHeaders() []string { return d.sourceNames(fromHeader) }

// SourceCookies returns the names of the cookies that d takes its value from.
func (d *Dimension) SourceCookies() []string { return d.sourceNames(fromCookie) }

// ReadHeaders returns SourceHeaders, or the headers that d's expression names.
func (d *Dimension) ReadHeaders() []string {
	if d.prog != nil {
		return d.prog.Reads().Headers
	}
	return d.SourceHeaders()
}

func (d *Dimension) sourceNames(from source) (names []string) {
	for _, s := range d.allSources() {
		if s.from == from {
			names = append(names, s.arg)
		}
	}
	return names
}

func (d *Dimension) allSources() []Dimension {
	if d.sources != nil {
		return *d.sources
	}
	return []Dimension{*d}
}

// TokenHeader returns the lower-case name of the header that tokens come in.
func (s *Rules) TokenHeader() string { return s.tokenField }

// IsCredentialHeader reports whether a header is named like a credential, or some route takes API keys or tokens from it.
func (s *Rules) IsCredentialHeader(name string) bool {
	isName := func(other string) bool { return strings.EqualFold(name, other) }
	if isName(s.tokenField) || slices.ContainsFunc(s.keyHeaders, isName) {
		return true
	}
	return credential.Named(name) && !isName("idempotency-key") && !isName("x-idempotency-key")
}

// keyHeadersOf returns the headers that routes name in auth.key.header.
func keyHeadersOf(routes []config.Route) (names []string) {
	for i := range routes {
		if a := routes[i].Auth; a != nil && a.Key.Header != "" {
			names = appendNew(names, a.Key.Header)
		}
	}
	return names
}

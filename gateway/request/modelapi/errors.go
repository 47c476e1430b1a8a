package modelapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"weir/internal/match/expr"
)

// Dialect is the shape in which the clients of an API expect an error.
type Dialect uint8

// The dialects.
const (
	OpenAI Dialect = iota
	Anthropic
	Gemini
	Ollama
)

// DialectOf returns the dialect of a refused request, whose path may be in none of the tables. s must not be empty.
func (s Set) DialectOf(path string, r expr.Request) Dialect {
	has := func(header string) bool {
		_, ok := r.Header(header)
		return ok
	}
	switch {
	case has("anthropic-version"):
		return Anthropic
	case has("x-goog-api-client"):
		return Gemini
	case strings.Contains(path, "/api/") && !strings.Contains(path, "/v1") && !has(SDKHeader):
		return Ollama
	}
	for _, api := range s {
		if slices.ContainsFunc(api.Calls, func(c *Call) bool { return c.path.MatchString(path) }) {
			return api.dialect
		}
	}
	return s[0].dialect
}

// SDKHeader is a header that OpenAI's and Anthropic's SDKs always send.
const SDKHeader = "x-stainless-retry-count"

// Refusal is what an error tells a client.
type Refusal struct {
	Status       int
	Reason       string // the gateway's own word for it, which needs no escaping
	RetrySeconds int64  // 0 if unknown
}

// errorNames are the providers' words for one status.
type errorNames struct{ openAI, anthropic, gemini string }

var namesByStatus = map[int]errorNames{
	http.StatusUnauthorized:          {"invalid_api_key", "authentication_error", "UNAUTHENTICATED"},
	http.StatusPaymentRequired:       {"insufficient_quota", "billing_error", "RESOURCE_EXHAUSTED"},
	http.StatusForbidden:             {"", "permission_error", "PERMISSION_DENIED"},
	http.StatusNotFound:              {"", "not_found_error", "NOT_FOUND"},
	http.StatusRequestEntityTooLarge: {"", "request_too_large", "INVALID_ARGUMENT"},
	http.StatusTooManyRequests:       {"rate_limit_exceeded", "rate_limit_error", "RESOURCE_EXHAUSTED"},
	http.StatusBadGateway:            {"", "api_error", "UNAVAILABLE"},
	http.StatusServiceUnavailable:    {"", "overloaded_error", "UNAVAILABLE"},
	http.StatusGatewayTimeout:        {"", "timeout_error", "DEADLINE_EXCEEDED"},
}

func namesOf(status int) errorNames {
	if names, ok := namesByStatus[status]; ok {
		return names
	}
	if status < http.StatusInternalServerError {
		return errorNames{anthropic: "invalid_request_error", gemini: "INVALID_ARGUMENT"}
	}
	return errorNames{anthropic: "api_error", gemini: "INTERNAL"}
}

// AppendMembers appends the members of an error object that follow its message. Ollama's error is only a string.
func (d Dialect) AppendMembers(b []byte, r Refusal) []byte {
	names := namesOf(r.Status)
	if d == Anthropic {
		return appendMember(b, `,"type":"`, names.anthropic)
	}
	b = appendMember(b, `,"type":"`, r.Reason)
	if d == OpenAI {
		return appendMember(b, `,"param":null,"code":"`, cmp.Or(names.openAI, r.Reason))
	}
	b = strconv.AppendInt(append(b, `,"code":`...), int64(r.Status), 10)
	b = appendMember(b, `,"status":"`, names.gemini)
	if r.RetrySeconds > 0 {
		b = append(b, `,"details":[{"@type":"type.googleapis.com/google.rpc.RetryInfo","retryDelay":"`...)
		b = append(strconv.AppendInt(b, r.RetrySeconds, 10), `s"}]`...)
	}
	return b
}

// appendMember appends a string member. start ends with the opening quote, and word needs no escaping.
func appendMember(b []byte, start, word string) []byte {
	return append(append(append(b, start...), word...), '"')
}

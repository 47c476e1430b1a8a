package api

import (
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

func TestWarningsAreInTheHeaderAndTheBody(t *testing.T) {
	route := Handle(RevokeAPIKey, func(c *Call, _ APIKeyRevocation) (APIKey, error) {
		for _, text := range []string{"first", "second", "first"} {
			c.Write.Warn(text)
		}
		return APIKey{Warnings: []string{"own"}}, nil
	})
	address := addressOf(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(AdminHeader, "1")
		route.Serve(w, r, Caller{Role: Admin}, slog.New(slog.DiscardHandler))
	})
	reply, err := RevokeAPIKey.Send(t.Context(), &Client{Address: address}, APIKeyRevocation{APIKeyPath: APIKeyPath{ID: "a"}})
	const want = "first; also, second"
	if err != nil || reply.Header.Get(WarningHeader) != want || !strings.Contains(string(reply.Body), want) {
		t.Errorf("%v, %v, %s", err, reply.Header, reply.Body)
	}
	if got := strings.Join(reply.Value.Warnings, ","); got != "own" {
		t.Errorf("a command would print %q beside the header", got)
	}
}

func TestEmptyTimesAreWarnedOf(t *testing.T) {
	f := func(request any, body string, fields ...string) {
		t.Helper()
		w := &Write{answer: http.Header{}}
		w.warnOfEmptyFields([]byte(body), reflect.TypeOf(request))
		got := w.answer.Get(WarningHeader)
		if strings.Count(got, "is empty") != len(fields) {
			t.Errorf("%s: got %q, want warnings of %q", body, got, fields)
		}
		for _, name := range fields {
			if !strings.Contains(got, "`"+name+"` is empty") {
				t.Errorf("%s: got %q, want a warning of %s", body, got, name)
			}
		}
	}
	f(NewAPIKey{}, `{"customer": "acme", "name": "", "Expires": ""}`, "expires")
	f(NewAPIKey{}, `{"customer": "acme", "expires": null}`)
	f(NewAPIKey{}, `{"customer": "acme", "expires": "90d"}`)
	f(&Rotation{}, `{"overlap": "", "expires": ""}`, "overlap", "expires")
	f(CustomerChange{}, `{"plan": "", "from": "", "details": {"until": ""}}`, "from")
	f(CustomerChange{}, `{"limits": {"a": null, "b": {"limit": 5, "until": ""}}}`, "until")
	f(NewCustomer{}, `{"name": "acme", "limits": {"b": {"limit": 5, "until": ""}}}`, "until")
	f(PlanMove{}, `{"to": "pro", "from": ""}`, "from")
	f(BlockRequest{}, `{"dimension": "ip", "value": "192.0.2.1", "for": ""}`, "for")
}

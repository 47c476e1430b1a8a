package api

import (
	"log/slog"
	"net/http"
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

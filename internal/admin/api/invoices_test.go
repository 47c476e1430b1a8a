package api

import (
	"encoding/json"
	"net/http/httptest"
	"testing"

	"weir/internal/usage/invoice"
)

func TestStreamedStatementIsTheSameJSON(t *testing.T) {
	s := &invoice.Statement{Month: "2026-12", Footer: `"invoices":[`, Invoices: []invoice.Invoice{{Total: "1"}, {Total: "2"}}}
	w := httptest.NewRecorder()
	streamStatement(w, s)
	if want, _ := json.Marshal(s); w.Body.String() != string(want)+"\n" {
		t.Errorf("got  %s\nwant %s", w.Body, want)
	}
}

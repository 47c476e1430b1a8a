package api

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"weir/internal/usage/invoice"
)

func TestStreamedCSVEqualsBufferedCSV(t *testing.T) {
	s := &invoice.Statement{}
	for i := range maxBuffered + 1 {
		s.Invoices = append(s.Invoices, invoice.Invoice{
			Payer:    map[string]string{"customer": "=" + strconv.Itoa(i)},
			Currency: "USD",
			Lines:    []*invoice.Line{{Name: "calls", Quantity: -1, Amount: "-1.00"}},
		})
	}
	w := httptest.NewRecorder()
	c := &Call{w: w, status: http.StatusOK}
	c.sendCSV(s)
	c.respond(s) // must add nothing
	if got, want := w.Body.String(), string(s.Table().CSV()); got != want {
		t.Errorf("the streamed CSV has %d bytes, and differs from the buffered one of %d", len(got), len(want))
	}
	if got := w.Header().Get("Content-Type"); got != "text/csv; charset=utf-8" {
		t.Errorf("Content-Type is %q, want CSV", got)
	}
}

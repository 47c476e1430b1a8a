package api

import (
	"log/slog"
	"net/http/httptest"
	"testing"

	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

func TestRegistrarReadsOneCustomerAtATime(t *testing.T) {
	routes := []Route{
		Handle(GetUsage, func(*Call, ReportQuery) (*report.Report, error) { return new(report.Report), nil }),
		Handle(GetInvoices, func(*Call, ReportQuery) (*invoice.Statement, error) { return new(invoice.Statement), nil }),
	}
	statuses := map[string]int{"customer=a": 200, "where.customer=a": 200, "": 403, "customer=": 403, "customer=a&where.customer=": 403}
	for _, route := range routes {
		for query, want := range statuses {
			w := httptest.NewRecorder()
			route.Serve(w, httptest.NewRequest("GET", "/?"+query, nil), Caller{Role: Registrar}, slog.New(slog.DiscardHandler))
			if w.Code != want {
				t.Errorf("%s?%s: status %d, want %d", route.Pattern, query, w.Code, want)
			}
		}
	}
}

package server_test

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"

	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

func (*gateway) UsageReport(_ context.Context, params url.Values) (*report.Report, error) {
	return &report.Report{Coverage: report.Coverage{Unreached: []string{"b"}}},
		map[string]error{"wrong": report.Invalid("wrong"), "away": errors.New("away")}[params.Get("by")]
}

func (*gateway) Invoices(context.Context, url.Values) (*invoice.Statement, error) {
	return new(invoice.Statement), nil
}

func TestAnswersFromTheBooks(t *testing.T) {
	for query, status := range map[string]int{"format=csv": 200, "format=xml": 400, "by=wrong": 400, "by=away": 503} {
		w := ask(open().Handler(), "GET /api/v1/usage?"+query, "")
		if w.Code != status || status == 200 && (w.Header().Get("Weir-Unreached") != "b" || !strings.HasPrefix(w.Body.String(), "requests,")) {
			t.Errorf("%s: %d %v %s", query, w.Code, w.Header(), w.Body)
		}
	}
}

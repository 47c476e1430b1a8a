package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"weir/usage/invoice"
	"weir/usage/report"
)

// Billing is the part of a Controller that reads the fleet's books. A report.Invalid gives 400, and any other error 503.
type Billing interface {
	UsageReport(context.Context, url.Values) (*report.Report, error)
	Invoices(context.Context, url.Values) (*invoice.Statement, error)
}

// tabular is an answer from the books.
type tabular interface {
	Table() report.Table
	Covered() report.Coverage
}

// books sends what read returns as JSON, CSV or a table. Header fields say whether it is complete, since CSV can't.
func books[T tabular](read func(context.Context, url.Values) (T, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		params, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil {
			return badRequest("The query can't be read: " + err.Error() + ".")
		}
		format := strings.ToLower(params.Get("format"))
		params.Del("format")
		if format == "" && strings.HasPrefix(r.Header.Get("Accept"), "text/csv") {
			format = "csv"
		} else if format != "" && format != "json" && format != "csv" && format != "table" {
			return badRequest("format must be json, csv or table, not " + quote(format) + ".")
		}
		v, err := read(r.Context(), params)
		if errors.As(err, new(report.Invalid)) {
			return badRequest(err.Error())
		} else if err != nil {
			return problem{Status: http.StatusServiceUnavailable, Detail: err.Error()}
		}
		c := v.Covered()
		w.Header().Set("Weir-Complete", strconv.FormatBool(c.Complete))
		if len(c.Unreached) > 0 {
			w.Header().Set("Weir-Unreached", strings.Join(c.Unreached[:min(len(c.Unreached), 50)], ", "))
		}
		switch format {
		case "csv":
			return sendBytes(w, http.StatusOK, "text/csv; charset=utf-8", v.Table().CSV())
		case "table":
			return sendText(w, string(v.Table().Text()))
		}
		return sendJSON(w, v)
	}
}

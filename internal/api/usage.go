package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/usage/invoice"
	"weir/usage/report"
)

// The endpoints that read the fleet's usage.
var (
	GetUsage = endpoint[ReportQuery, *report.Report](Spec{
		Pattern:      "GET /api/v1/usage",
		ForRegistrar: true,
		Role:         Viewer,
		Summary:      "Report the fleet's usage",
		Headers:      coverageHeaders,
		AlsoText:     tableMedia,
	})

	GetTopUsage = endpoint[TopQuery, TopUsage](Spec{
		Pattern: "GET /api/v1/usage/top",
		Role:    Viewer,
		Summary: "Report only the rows of the fleet's usage that have the most requests, refused ones included",
	})

	GetInvoices = endpoint[ReportQuery, *invoice.Statement](Spec{
		Pattern:      "GET /api/v1/invoice",
		ForRegistrar: true,
		Role:         Viewer,
		Summary:      "Show a closed month's invoices, or price an open month",
		Slow:         true,
		Headers:      coverageHeaders,
		AlsoText:     append([]string{"text/html"}, tableMedia...),
	})
)

var (
	tableMedia      = []string{"text/csv", "text/plain"}
	coverageHeaders = map[string]string{
		"Weir-Complete":  "Whether the response has all usage of its period.",
		"Weir-Unreached": "The gateways that did not answer.",
	}
)

// maxUnreached bounds the gateways that a header names.
const maxUnreached = 50

// ReportQuery selects usage.
type ReportQuery struct {
	Format     string     `query:"format" doc:"json, csv, table, or html for one payer's invoice. Accept: text/csv also selects CSV."`
	Parameters url.Values `query:"*" doc:"The period, the grouping and the filters: see docs/billing.md and docs/invoices.md. The role customers must give customer=NAME."`
}

func (q *ReportQuery) validate(c *Call) error {
	customers := slices.Concat(q.Parameters["customer"], q.Parameters["where.customer"])
	if c.who.Role == Registrar && (len(customers) != 1 || customers[0] == "") {
		return c.forbid("may read only one customer at a time, with customer=NAME; this", Viewer.String())
	}
	q.Parameters.Del("format")
	q.Format = strings.ToLower(q.Format)
	switch q.Format {
	case "json", "csv", "table", "html":
	case "":
		if strings.HasPrefix(c.r.Header.Get("Accept"), "text/csv") {
			q.Format = "csv"
		}
	default:
		return badFormat(q.Format)
	}
	return nil
}

// TopQuery selects usage, and says how many rows to keep.
type TopQuery struct {
	Limit      Limit      `query:"limit" default:"100" min:"1"`
	Parameters url.Values `query:"*" doc:"The period, the grouping and the filters, as for GET /api/v1/usage."`
}

func (q *TopQuery) validate(*Call) error {
	q.Parameters.Del("limit")
	return nil
}

// TopUsage is the busiest rows of a report.
type TopUsage struct {
	report.Report
	Total int `json:"total"` // rows of the whole report
}

func badFormat(format string) error {
	return BadRequest("format must be json, csv or table, not " + Quote(format) + ". An invoice also comes as html.")
}

// ReportProblem gives 400 for a report.Invalid, and 503 for any other error.
func ReportProblem(err error) error {
	if errors.As(err, new(report.Invalid)) {
		return BadRequest(err.Error())
	}
	return &Problem{Status: http.StatusServiceUnavailable, Detail: err.Error()}
}

// Tabular is a report that can be shown as a table.
type Tabular interface {
	Table() report.Table
	Covered() report.Coverage
}

// HandleReport is Handle for a report in JSON, CSV or a table. Headers say whether it is complete, since CSV can't.
// Errors of read go through ReportProblem.
func HandleReport[T Tabular](e Endpoint[ReportQuery, T], read func(context.Context, url.Values) (T, error)) Route {
	return Handle(e, func(c *Call, q ReportQuery) (T, error) {
		var result T
		if _, ok := any(result).(paged); !ok && q.Format == "html" {
			return result, badFormat(q.Format)
		}
		result, err := read(c.Context(), q.Parameters)
		if err != nil {
			return result, ReportProblem(err)
		}
		coverage := result.Covered()
		c.Header().Set("Weir-Complete", strconv.FormatBool(coverage.Complete))
		if names := coverage.Unreached; len(names) > 0 {
			c.Header().Set("Weir-Unreached", strings.Join(names[:min(len(names), maxUnreached)], ", "))
		}
		switch q.Format {
		case "csv":
			c.send("text/csv; charset=utf-8", result.Table().CSV())
		case "table":
			c.send(mediaText, result.Table().Text())
		case "html":
			return result, c.sendPage(any(result).(paged))
		}
		return result, nil
	})
}

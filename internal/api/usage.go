package api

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

// The endpoints that read the fleet's usage.
var (
	GetUsage = endpoint[ReportQuery, *report.Report](Spec{
		Pattern:  "GET /api/v1/usage",
		Role:     Viewer,
		Summary:  "Report the fleet's usage",
		Headers:  coverageHeaders,
		AlsoText: tableMedia,
	})

	GetInvoices = endpoint[ReportQuery, *invoice.Statement](Spec{
		Pattern:  "GET /api/v1/invoice",
		Role:     Viewer,
		Summary:  "Price a month of usage",
		Slow:     true,
		Headers:  coverageHeaders,
		AlsoText: tableMedia,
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
	Format     string     `query:"format" doc:"json, csv or table. Accept: text/csv also selects CSV."`
	Parameters url.Values `query:"*" doc:"The period, the grouping and the filters: see docs/usage.md and docs/billing.md."`
}

func (q *ReportQuery) validate(c *Call) error {
	q.Parameters.Del("format")
	q.Format = strings.ToLower(q.Format)
	switch q.Format {
	case "json", "csv", "table":
	case "":
		if strings.HasPrefix(c.r.Header.Get("Accept"), "text/csv") {
			q.Format = "csv"
		}
	default:
		return BadRequest("format must be json, csv or table, not " + Quote(q.Format) + ".")
	}
	return nil
}

// Tabular is a report that can be shown as a table.
type Tabular interface {
	Table() report.Table
	Covered() report.Coverage
}

// HandleReport is Handle for a report in JSON, CSV or a table. Headers say whether it is complete, since CSV can't.
// A report.Invalid from read gives 400, and any other error 503.
func HandleReport[T Tabular](e Endpoint[ReportQuery, T], read func(context.Context, url.Values) (T, error)) Route {
	return Handle(e, func(c *Call, q ReportQuery) (T, error) {
		result, err := read(c.Context(), q.Parameters)
		if errors.As(err, new(report.Invalid)) {
			return result, BadRequest(err.Error())
		}
		if err != nil {
			return result, &Problem{Status: http.StatusServiceUnavailable, Detail: err.Error()}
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
		}
		return result, nil
	})
}

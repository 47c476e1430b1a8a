package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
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
		parameters:   reflect.TypeFor[usageParameters](),
	})

	GetTopUsage = endpoint[TopQuery, TopUsage](Spec{
		Pattern:    "GET /api/v1/usage/top",
		Role:       Viewer,
		Summary:    "Report the usage rows with the most requests, including rejected requests",
		parameters: reflect.TypeFor[usageParameters](),
	})

	GetInvoices = endpoint[ReportQuery, *invoice.Statement](Spec{
		Pattern:      "GET /api/v1/invoice",
		ForRegistrar: true,
		Role:         Viewer,
		Summary:      "Show final invoices for a closed month, or drafts for an open month",
		Slow:         true,
		Headers:      coverageHeaders,
		AlsoText:     append([]string{"text/html"}, tableMedia...),
		parameters:   reflect.TypeFor[invoiceParameters](),
	})
)

var (
	tableMedia      = []string{"text/csv", "text/plain"}
	coverageHeaders = map[string]string{
		"Weir-Complete":  "Whether the response includes all usage for the period.",
		"Weir-Unreached": "The gateways that did not respond.",
	}
)

// maxUnreached bounds the gateways that a header names.
const maxUnreached = 50

// usageParameters documents the parameters that [report.Schema.Parse] reads.
type usageParameters struct {
	Month    string `query:"month" doc:"The month to report, such as 2026-12, or 'last' for the previous month. Defaults to the current month. Can't be combined with 'from' or 'to'."`
	From     string `query:"from" doc:"The start of the period (inclusive): a date or time in usage.timezone, rounded down to the hour. Defaults to the start of the month in which the period ends."`
	To       string `query:"to" doc:"The end of the period (exclusive): a date or time in usage.timezone, rounded up to the hour. Defaults to the end of the current month."`
	By       string `query:"by" doc:"A comma-separated list of columns to group by: dimensions in usage.by, route, policy, and either hour or day. Use 'total' for a single row. Defaults to usage.by."`
	Route    string `query:"route" doc:"Report only the usage of this route."`
	Policy   string `query:"policy" doc:"Report only the usage recorded under this policy."`
	Customer string `query:"customer" doc:"Report only this customer's usage, if usage.by includes 'customer'. Required for tokens with the 'customers' role."`
}

// invoiceParameters documents the parameters that [invoice.Parse] and the biller read.
type invoiceParameters struct {
	Month         string `query:"month" doc:"The billing month, such as 2026-12, or 'last' for the previous month. Defaults to the current month."`
	By            string `query:"by" doc:"Set to 'hour' or 'day' to break down each line item's quantity by that interval."`
	CurrentPrices bool   `query:"current_prices" doc:"Use the current prices instead of the prices that applied when the month ended. Not allowed for a closed month."`
	Customer      string `query:"customer" doc:"Return only this customer's invoices, if usage.by includes 'customer'. Required for tokens with the 'customers' role."`
}

// ReportQuery selects usage.
type ReportQuery struct {
	Format     string     `query:"format" doc:"The response format: json, csv, table, or html for a single billing account's invoice. Defaults to json, or to csv with Accept: text/csv."`
	Parameters url.Values `query:"*" doc:"Filters on the dimensions in usage.by, each sent as NAME=VALUE. Use where.NAME=VALUE if a dimension has the same name as another parameter."`
}

func (q *ReportQuery) validate(c *Call) error {
	customers := slices.Concat(q.Parameters["customer"], q.Parameters["where.customer"])
	if c.who.Role == Registrar && (len(customers) != 1 || customers[0] == "") {
		return c.forbid("can only read one customer at a time, using customer=NAME. This request", Viewer.String())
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
	Limit      Limit      `query:"limit" default:"100" min:"1" doc:"The maximum number of rows to return."`
	Parameters url.Values `query:"*" doc:"Filters on the dimensions in usage.by, each sent as NAME=VALUE. Use where.NAME=VALUE if a dimension has the same name as another parameter."`
}

func (q *TopQuery) validate(*Call) error {
	q.Parameters.Del("limit")
	return nil
}

// TopUsage is the busiest rows of a report.
type TopUsage struct {
	report.Report
	Total int `json:"total" doc:"The number of rows in the full report."`
}

func badFormat(format string) error {
	return BadRequest("format must be json, csv or table, not " + Quote(format) + ". Invoices also support html.")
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
			c.sendCSV(result)
		case "table":
			c.send(mediaText, result.Table().Text())
		case "html":
			return result, c.sendPage(any(result).(paged))
		}
		return result, nil
	})
}

package transform

import (
	"slices"

	"weir/gateway/request"
	"weir/internal/net/http1"
	"weir/internal/net/orca"
)

// AskForLoad makes the route ask its endpoints for ORCA load reports, and hide the reports from clients. Call it while the
// route is compiled, before its cache.
//
// A client can't choose the format. Nor can it send a report, which an endpoint that echoes headers would return as its
// own. If the route itself sets or removes the format header, the route's setting applies.
func (t *Route) AskForLoad(rules *request.Rules) {
	t.Withhold(append([]string{orca.FormatField}, orca.Fields...), rules)
	if !slices.Contains(t.Request.Drop, orca.FormatField) && !t.Request.adds(orca.FormatField) {
		t.Request.add = append(t.Request.add, field{orca.FormatField, NewTemplate(orca.Format, nil)})
	}
	t.Reports.Drop = orca.Fields
	t.Response.Drop = append(t.Response.Drop, orca.Fields...)
}

// HideReports marks the load reports among a response's trailers, so that they are not sent on.
func (t *Route) HideReports(trailers *http1.Head) {
	for i := range trailers.Fields {
		if t.Reports.Drops(trailers.Name(i)) {
			trailers.Fields[i].Hop = true
		}
	}
}

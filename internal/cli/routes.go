package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/gateway/explain"
	"weir/internal/admin/api"
	"weir/internal/base/printable"
)

// namesInCell is how many names a table's cell lists.
const namesInCell = 3

// routesReport is what weir routes finds out.
type routesReport struct {
	Routes []explain.RouteView `json:"routes"`
	api.ListenersView
}

func routesCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "routes", Short: "List the routes, listeners and certificates", Args: args(cobra.NoArgs),
		Long: `List the routes in the order in which they are tried, and this gateway's listeners and certificates.
The numbers of the routes cover all gateways, for the last 30 seconds. To follow one request, see weir explain.`,
		Example: "  weir routes\n  weir routes --json",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var r routesReport
			if r.Routes, err = call(cmd.Context(), &gw, api.ListRoutes, api.None{}); err != nil {
				return err
			}
			if r.ListenersView, err = call(cmd.Context(), &gw, api.ListListeners, api.None{}); err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), r)
			}
			return r.print(cmd.OutOrStdout(), time.Now())
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

func (r *routesReport) print(out io.Writer, now time.Time) error {
	var routes, listeners, certificates [][]any
	for i := range r.Routes {
		routes = append(routes, routeRow(&r.Routes[i]))
	}
	for _, l := range r.Listeners {
		protocols := strings.Join(l.Protocols, ", ")
		if l.TLS {
			protocols += " with TLS"
		}
		listeners = append(listeners, []any{l.Name, l.Address, protocols, l.Connections})
	}
	for _, c := range r.Certificates {
		certificates = append(certificates, []any{listCell(c.Names), expiry(c.Expires, now), cmp.Or(c.File, "ACME")})
	}
	w := newTable(out)
	w.block(routes, "ROUTE", "MATCH", "DESTINATION", "AUTH", "POLICIES", "MEDIAN", "P99", "ABANDONED", "LIMITED", "FAILED", "SHED")
	w.block(listeners, "LISTENER", "ADDRESS", "PROTOCOLS", "CONNECTIONS")
	w.block(certificates, "CERTIFICATE", "EXPIRES", "SOURCE")
	return w.flush()
}

func routeRow(r *explain.RouteView) []any {
	match := strings.TrimSpace(strings.Join(r.Methods, ",") + " " + printable.List(r.Hosts, namesInCell) + cmp.Or(r.Path, "/*"))
	if r.When != "" {
		match += " if " + printable.Cut(r.When, 60)
	}
	destination := strings.Trim(printable.List(r.Pools, namesInCell)+", "+r.Answers, ", ")
	row := []any{r.Name, match, destination, listCell(r.Auth), listCell(r.Policies)}
	if r.Recent == nil {
		return append(row, "-", "-", "-", "-", "-", "-")
	}
	return append(row, waitCell(r.Recent.P50), waitCell(r.Recent.P99), r.Recent.Abandoned, r.Recent.Limited, r.Recent.Failed, r.Recent.Shed)
}

func listCell(names []string) string { return cmp.Or(printable.List(names, namesInCell), "-") }

func expiry(at, now time.Time) string {
	const day = 24 * time.Hour
	date := at.Local().Format("2006-01-02 15:04")
	switch left := at.Sub(now); {
	case left < 0:
		return date + " (expired)"
	case left < day:
		return date + " (in less than a day)"
	default:
		return fmt.Sprintf("%s (in %s)", date, printable.Count(int(left.Round(day)/day), "day"))
	}
}

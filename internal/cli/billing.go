package cli

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/usage/report"
)

// booksFlags are what weir usage and weir invoice have in common.
type booksFlags struct {
	gw            apiFlags
	by, where     []string
	format        string
	asJSON, asCSV bool
}

func (f *booksFlags) add(c *cobra.Command, by string) {
	f.gw.add(c)
	c.Flags().String("month", "", "month to report, such as 2026-12 or last (default this month)")
	c.Flags().StringSliceVar(&f.by, "by", nil, by)
	c.Flags().StringArrayVar(&f.where, "where", nil, "filter, such as tenant=acme; repeatable")
	f.addFormats(c)
}

func (f *booksFlags) addFormats(c *cobra.Command) {
	c.Flags().StringVar(&f.format, "format", "", "output format: table, csv or json (default table)")
	jsonFlag(c, &f.asJSON)
	c.Flags().BoolVar(&f.asCSV, "csv", false, "print CSV")
}

// query settles the format, and returns the request that the flags describe.
func (f *booksFlags) query(cmd *cobra.Command) (api.ReportQuery, error) {
	format := strings.ToLower(f.format)
	f.asJSON, f.asCSV = f.asJSON || format == "json", f.asCSV || format == "csv"
	if !slices.Contains([]string{"", "table", "csv", "json"}, format) || f.asJSON && f.asCSV || format == "table" && (f.asJSON || f.asCSV) {
		return api.ReportQuery{}, usageError{fmt.Errorf("%s: choose one format: table, csv or json", cmd.Name())}
	}
	params := url.Values{"by": f.by}
	for _, name := range []string{"month", "from", "to"} {
		if flag := cmd.Flag(name); flag != nil && flag.Changed {
			if flag.Value.String() == "" {
				return api.ReportQuery{}, usageError{fmt.Errorf("%s: --%s is empty", cmd.Name(), name)}
			}
			params.Set(name, flag.Value.String())
		}
	}
	for _, filter := range f.where {
		name, value, ok := strings.Cut(filter, "=")
		if !ok {
			return api.ReportQuery{}, usageError{fmt.Errorf("%s: --where must be NAME=VALUE, such as tenant=acme", cmd.Name())}
		}
		params.Add("where."+strings.ToLower(name), value)
	}
	return api.ReportQuery{Parameters: params}, nil
}

// print writes the body or its table to standard output, and the gaps to standard error.
func (f *booksFlags) print(cmd *cobra.Command, body []byte, t report.Table, gaps []report.Gap) (err error) {
	switch out := cmd.OutOrStdout(); {
	case f.asJSON:
		err = writeBody(out, body)
	case f.asCSV:
		_, err = out.Write(t.CSV())
	default:
		_, err = out.Write(t.Text())
	}
	warnOfGaps(cmd, gaps)
	return err
}

func warnOfGaps(cmd *cobra.Command, gaps []report.Gap) {
	for _, g := range gaps {
		cmd.PrintErrf("incomplete: %s (%s): %s\n", g.Gateway, g.Kind, g.Detail)
		if g.Fix != "" {
			cmd.PrintErrf("  to fix: %s\n", g.Fix)
		}
	}
}

func usageCommand() *cobra.Command {
	var f booksFlags
	c := &cobra.Command{
		Use: "usage", Short: "Show what each customer used, across the fleet", Args: args(cobra.NoArgs),
		Long: `Show requests, refusals, units, errors and bytes from the usage stores of all gateways. Times are in usage.timezone.
Gateways whose usage may be missing are listed on standard error.`,
		Example: `  weir usage --by customer
  weir usage --where customer=acme --by route,day --csv
  weir usage --from 2026-12-24 --to 2026-12-27 --by policy,hour --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query, err := f.query(cmd)
			if err != nil {
				return err
			}
			reply, err := send(cmd.Context(), &f.gw, api.GetUsage, query)
			if err != nil {
				return err
			}
			r := reply.Value
			return f.print(cmd, reply.Body, r.Table(), r.Gaps)
		},
	}
	f.add(c, "group by dimensions, route, policy, hour or day; use total for no grouping (default usage.by)")
	c.AddCommand(gapsCommand(), acceptCommand(), importCommand(), usageMigrationsCommand())
	c.Flags().String("from", "", "first day or hour to include, such as 2026-12-15 or 2026-12-15T09:00")
	c.Flags().String("to", "", "day or hour at which the report ends (exclusive)")
	return c
}

package cli

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/api"
	"weir/usage/invoice"
	"weir/usage/report"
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
	c.Flags().String("month", "", "a month such as 2026-12, or last (default this month)")
	c.Flags().StringSliceVar(&f.by, "by", nil, by)
	c.Flags().StringArrayVar(&f.where, "where", nil, "filter, such as tenant=acme; repeatable")
	c.Flags().StringVar(&f.format, "format", "", "table, csv or json (default table)")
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
			return api.ReportQuery{}, usageError{fmt.Errorf("%s: --where takes NAME=VALUE, such as tenant=acme", cmd.Name())}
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
	for _, g := range gaps {
		cmd.PrintErrf("incomplete: %s (%s): %s\n", g.Gateway, g.Kind, g.Detail)
	}
	return err
}

func usageCommand() *cobra.Command {
	var f booksFlags
	c := &cobra.Command{
		Use: "usage", Short: "Show what each payer used, across the fleet", Args: args(cobra.NoArgs),
		Long: `Show requests, refusals, units, errors and bytes from the books of all gateways. Times are in usage.timezone.
Gateways whose usage may be missing are named on standard error.`,
		Example: `  weir usage --month 2026-12 --by tenant
  weir usage --where tenant=acme --by route,day --csv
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
	f.add(c, "dimensions, route, policy, hour or day; or total (default usage.by)")
	c.AddCommand(usageMigrationsCommand())
	c.Flags().String("from", "", "the first day or hour, such as 2026-12-15 or 2026-12-15T09:00")
	c.Flags().String("to", "", "the first day or hour that is left out")
	return c
}

// maxUnpriced bounds the warnings about usage without a price.
const maxUnpriced = 20

func invoiceCommand() *cobra.Command {
	var f booksFlags
	var allow bool
	c := &cobra.Command{
		Use: "invoice", Short: "Show what each payer owes for a month", Args: args(cobra.NoArgs),
		Long: `Apply the gateway's prices to a month of the fleet's usage. Usage without a price is listed on standard error.
If some usage may be missing from the books, the command says why and exits with 1.`,
		Example: `  weir invoice --month 2026-12
  weir invoice --month last --csv
  weir invoice --month 2026-12 --where tenant=acme --by hour`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query, err := f.query(cmd)
			if err != nil {
				return err
			}
			reply, err := send(cmd.Context(), &f.gw, api.GetInvoices, query)
			if err != nil {
				return err
			}
			s := reply.Value
			table := s.TableWithTotals
			if f.asCSV {
				table = s.Table
			}
			if err := f.print(cmd, reply.Body, table(), s.Gaps); err != nil {
				return err
			}
			if !f.asCSV && !f.asJSON {
				for _, currency := range slices.Sorted(maps.Keys(s.Totals)) {
					fmt.Fprintf(cmd.OutOrStdout(), "total %s %s\n", s.Totals[currency], currency)
				}
				if !s.Closed {
					fmt.Fprintln(cmd.OutOrStdout(), "The month is not over yet.")
				}
			}
			if !f.asJSON {
				warnUnpriced(cmd, s.Unpriced)
			}
			if !s.Complete && !allow {
				return errors.New("the books are incomplete, so amounts may be wrong: fix what is listed above, or pass --allow-incomplete")
			}
			return nil
		},
	}
	f.add(c, "hour or day: show the usage behind each line")
	c.Flags().BoolVar(&allow, "allow-incomplete", false, "exit with 0 even if usage may be missing")
	return c
}

func warnUnpriced(cmd *cobra.Command, all []invoice.Unpriced) {
	for _, u := range all[:min(len(all), maxUnpriced)] {
		cmd.PrintErr("unpriced: ")
		for _, name := range slices.Sorted(maps.Keys(u.Payer)) {
			cmd.PrintErrf("%s=%q ", name, u.Payer[name])
		}
		cmd.PrintErrf("route=%s requests=%d units=%d: %s\n", u.Route, u.Requests, u.Units, u.Reason)
	}
	if len(all) > maxUnpriced {
		cmd.PrintErrf("unpriced: %d more; --json lists all\n", len(all)-maxUnpriced)
	}
}

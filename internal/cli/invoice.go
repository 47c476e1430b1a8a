package cli

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/usage/invoice"
)

// maxUnpriced bounds the warnings about usage without a price.
const maxUnpriced = 20

const currentPricesHelp = "use current prices for a past month instead of the prices that applied at the time"

type invoiceFlags struct {
	booksFlags
	allowIncomplete bool
	currentPrices   bool
	asHTML          bool
	out             string
}

func invoiceCommand() *cobra.Command {
	var f invoiceFlags
	c := &cobra.Command{
		Use: "invoice", Short: "Show what each customer owes for a month, or close the month", Args: args(cobra.NoArgs),
		Long: `Show the stored invoices for a closed month, or calculate them from the fleet's usage for an open month.
Past months use the prices that applied at the time.
Usage without a price, and edits that changed the amounts, are listed on standard error.
If the amounts may be wrong, the command says why and exits with 1.`,
		Example: `  weir invoice
  weir invoice --month last --csv
  weir invoice --where customer=acme --by hour
  weir invoice close --month last
  weir invoice --where customer=acme --html >acme.html`,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.show(cmd) },
	}
	f.add(c, "break down the usage behind each invoice line by hour or day")
	c.Flag("format").Usage = "output format: table, csv, json or html (default table)"
	c.Flags().BoolVar(&f.allowIncomplete, "allow-incomplete", false, "exit with 0 even if usage may be missing")
	c.Flags().BoolVar(&f.currentPrices, "current-prices", false, currentPricesHelp)
	c.Flags().BoolVar(&f.asHTML, "html", false, "print one customer's invoice as a ready-to-send HTML page")
	c.Flags().StringVar(&f.out, "out", "", "with --html: write a page for each invoice into this directory")
	c.AddCommand(closeMonthCommand())
	return c
}

func (f *invoiceFlags) show(cmd *cobra.Command) error {
	if strings.EqualFold(f.format, "html") {
		f.asHTML = true
		f.format = ""
	}
	if f.asHTML && (f.asJSON || f.asCSV || f.format != "") {
		return usageError{errors.New("invoice: choose one format: table, csv, json or html")}
	}
	if f.out != "" && !f.asHTML {
		return usageError{errors.New("invoice: --out requires --html")}
	}
	query, err := f.query(cmd)
	if err != nil {
		return err
	}
	if f.currentPrices {
		query.Parameters.Set("current_prices", "true")
	}
	reply, err := send(cmd.Context(), &f.gw, api.GetInvoices, query)
	if err != nil {
		return err
	}
	if err := f.printStatement(cmd, reply); err != nil {
		return err
	}
	switch s := reply.Value; {
	case s.Complete || f.allowIncomplete:
		return nil
	case s.Closing != nil:
		return errors.New("the month was closed with amounts that may be wrong: pass --allow-incomplete to exit with 0")
	}
	return errors.New("usage data is incomplete, so amounts may be wrong: fix the problems listed above, or pass --allow-incomplete")
}

func closeMonthCommand() *cobra.Command {
	var f invoiceFlags
	var request api.CloseRequest
	c := &cobra.Command{
		Use: "close", Short: "Finalize a month's invoices and assign invoice numbers", Args: args(cobra.NoArgs),
		Long: `Store a month's invoices with their numbers and prices. This can't be undone, so review them with weir invoice first.
Later edits don't affect closed invoices, and late usage goes on the next invoice. Closing a month again only shows its invoices.`,
		Example: `  weir invoice close --month last
  weir invoice close --month last --allow-incomplete --note "gw-3 lost its disk"`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.Month == "" {
				return usageError{errors.New("invoice close: specify the month, such as --month 2026-12 or --month last")}
			}
			if _, err := f.query(cmd); err != nil {
				return err
			}
			reply, err := send(cmd.Context(), &f.gw, api.CloseMonth, request)
			if err != nil {
				return err
			}
			return f.printStatement(cmd, reply)
		},
	}
	f.gw.add(c)
	f.gw.addNote(c)
	c.Flag("note").Usage = "note to store with the closed month"
	f.addFormats(c)
	c.Flags().StringVar(&request.Month, "month", "", "month to close, such as 2026-12 or last")
	c.Flags().BoolVar(&request.CurrentPrices, "current-prices", false, currentPricesHelp)
	c.Flags().BoolVar(&request.ResendEvents, "resend-events", false, "resend the invoice events if the month is already closed")
	c.Flags().BoolVar(&request.Early, "early", false, "close the month before it ends; later usage goes on the next invoice")
	c.Flags().BoolVar(&request.AllowIncomplete, "allow-incomplete", false, "close the month even if usage may be missing")
	return c
}

// printStatement writes the invoices to standard output, and all that their reader must know to standard error.
func (f *invoiceFlags) printStatement(cmd *cobra.Command, reply api.Reply[*invoice.Statement]) (err error) {
	s := reply.Value
	switch {
	case f.asHTML:
		err = f.writePages(cmd, s)
		warnOfGaps(cmd, s.Gaps)
	case f.asJSON:
		err = f.print(cmd, reply.Body, nil, s.Gaps)
	case f.asCSV:
		err = f.print(cmd, nil, s.Table(), s.Gaps)
	default:
		err = f.print(cmd, nil, s.TableWithTotals(), s.Gaps)
		printTotals(cmd, s)
	}
	for _, g := range s.Accepted {
		cmd.PrintErrf("accepted: %s (%s): %s\n", g.Gateway, g.Kind, g.Detail)
	}
	for _, n := range s.Notices {
		cmd.PrintErrf("%s: %s\n", n.Kind, n.Detail)
	}
	if !f.asJSON {
		warnUnpriced(cmd, s.Unpriced)
	}
	return err
}

func printTotals(cmd *cobra.Command, s *invoice.Statement) {
	out := cmd.OutOrStdout()
	for _, currency := range slices.Sorted(maps.Keys(s.Totals)) {
		fmt.Fprintf(out, "total %s %s\n", s.Totals[currency], currency)
	}
	if s.Closing != nil {
		fmt.Fprintf(out, "The month was closed at %s. These invoices are final.\n", s.Closing.At.Format(time.RFC3339))
	} else if !s.Closed {
		fmt.Fprintln(out, "The month is not over yet.")
	}
}

// writePages prints the page of the only payer, or writes one for each invoice into the directory and prints its path.
func (f *invoiceFlags) writePages(cmd *cobra.Command, s *invoice.Statement) error {
	if f.out == "" {
		page, err := s.HTML()
		if err == nil {
			_, err = cmd.OutOrStdout().Write(page)
		}
		return err
	}
	if err := os.MkdirAll(f.out, 0o750); err != nil {
		return err
	}
	for i, in := range s.Invoices {
		one := *s
		one.Invoices = s.Invoices[i : i+1]
		page, err := one.HTML()
		if err != nil {
			return err
		}
		path := filepath.Join(f.out, pageName(s.Month, i, &in))
		if err := os.WriteFile(path, page, 0o600); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), path)
	}
	return nil
}

// pageName returns a file name that is safe, though callers of the gateway choose the payer's values.
func pageName(month string, position int, in *invoice.Invoice) string {
	const maxName = 150
	name := in.Number
	if name == "" {
		name = fmt.Sprintf("draft-%s-%d", month, position+1)
	}
	for _, dimension := range slices.Sorted(maps.Keys(in.Payer)) {
		name += "_" + in.Payer[dimension]
	}
	name = url.QueryEscape(name)
	return name[:min(len(name), maxName)] + ".html"
}

func warnUnpriced(cmd *cobra.Command, all []invoice.Unpriced) {
	for _, u := range all[:min(len(all), maxUnpriced)] {
		cmd.PrintErr("unpriced: ")
		for _, name := range slices.Sorted(maps.Keys(u.Payer)) {
			cmd.PrintErrf("%s=%q ", name, u.Payer[name])
		}
		cmd.PrintErrf("route=%s requests=%d", u.Route, u.Requests)
		if u.Tokens == nil {
			cmd.PrintErrf(" units=%d", u.Units)
		}
		for _, measure := range slices.Sorted(maps.Keys(u.Tokens)) {
			cmd.PrintErrf(" %s=%d", measure, u.Tokens[measure])
		}
		cmd.PrintErrf(": %s\n", u.Reason)
	}
	if len(all) > maxUnpriced {
		cmd.PrintErrf("unpriced: %d more; use --json to list all\n", len(all)-maxUnpriced)
	}
}

package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/api"
)

func customersShowCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a customer's plan, keys, what is left, and this month's bill", Args: customerName,
		Example: "  weir customers show acme",
		RunE: func(cmd *cobra.Command, a []string) error {
			reply, err := sendCustomers(cmd.Context(), &gw, api.GetCustomer, api.CustomerPath{Name: a[0]})
			if err != nil {
				return err
			}
			printNotes(cmd, reply.Value.Warnings)
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printCustomerDetails(cmd.OutOrStdout(), reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

func printCustomerDetails(out io.Writer, c api.CustomerDetails) error {
	const shownPeriods = 3
	w := newTable(out)
	w.row("customer", c.Name)
	w.row("state", customerState(c.Customer))
	plan := cmp.Or(c.Plan, "none")
	if !c.Since.IsZero() {
		plan += ", since " + moment(c.Since, "")
	}
	w.row("plan", plan)
	for i := len(c.History) - 2; i >= max(0, len(c.History)-1-shownPeriods); i-- {
		w.row("before", cmp.Or(c.History[i].Plan, "none")+", from "+moment(c.History[i].From, ""))
	}
	for _, l := range ownLimits(c.Customer) {
		w.row("own limit", l)
	}
	w.row("source", c.Source)

	w.linef("")
	if c.KeyCount == 0 {
		w.linef("no keys: weir api-keys create --customer NAME makes one")
	} else {
		addKeyRows(w, c.Keys, false)
	}
	if more := c.KeyCount - len(c.Keys); more > 0 {
		w.linef("and %d more: weir api-keys list --customer NAME lists all", more)
	}

	if len(c.Left) > 0 {
		w.linef("")
		w.row("POLICY", "LIMIT", "PER", "LEFT", "FULL IN")
	}
	for _, l := range c.Left {
		full := "-"
		if l.ResetMS > 0 {
			full = (time.Duration(l.ResetMS+999) * time.Millisecond).Truncate(time.Second).String()
		}
		w.row(l.Policy, l.Limit, cmp.Or(l.Window, "-"), l.Remaining, full)
	}

	w.linef("")
	addBillRows(w, c.Bill)
	return w.flush()
}

func addBillRows(w *table, bill api.CustomerBill) {
	switch {
	case bill.Error != "":
		w.linef("no bill for %s: %s", bill.Month, oneLine(bill.Error))
		return
	case len(bill.Invoices) == 0:
		w.linef("bill for %s: nothing so far", bill.Month)
	default:
		w.row("BILL FOR "+bill.Month, "QUANTITY", "AMOUNT")
	}
	for _, invoice := range bill.Invoices {
		for _, line := range invoice.Lines {
			w.row(line.Name, line.Quantity, fmt.Sprint(line.Amount, " ", invoice.Currency))
		}
		w.row("total so far", "", fmt.Sprint(invoice.Total, " ", invoice.Currency))
	}
	if !bill.Complete {
		w.linef("the bill may lack usage: weir invoice says why")
	}
}

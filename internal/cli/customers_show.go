package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/usage/invoice"
)

func customersShowCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a customer's plan, API keys, remaining limits, latest refusals and bill for this month", Args: customerName,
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
			markUnknown(reply.Value.Left, reply.Body)
			return printCustomerDetails(cmd.OutOrStdout(), reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

// markUnknown makes the remainders negative that the response has as null. Decoding has left them at 0.
func markUnknown(limits []policy.CustomerLimit, body []byte) {
	var sent struct{ Left []struct{ Remaining *int64 } }
	_ = json.Unmarshal(body, &sent) // the client has decoded it before
	for i, l := range sent.Left {
		if l.Remaining == nil {
			limits[i].Remaining = -1
		}
	}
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
	w.row("plan", plan+nextPlan(c.Customer))
	for i := len(c.History) - 2; i >= max(0, len(c.History)-1-shownPeriods); i-- {
		w.row("before", cmp.Or(c.History[i].Plan, "none")+", from "+moment(c.History[i].From, ""))
	}
	for _, l := range ownLimits(c.Customer) {
		w.row("custom limit", l)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Details)) {
		w.row("detail", name+": "+oneLine(c.Details[name]))
	}
	w.row("source", c.Source)

	w.linef("")
	if c.KeyCount == 0 {
		w.linef("no API keys: create one with weir api-keys create --customer NAME")
	} else {
		addKeyRows(w, c.Keys, false)
	}
	if more := c.KeyCount - len(c.Keys); more > 0 {
		w.linef("and %d more: run weir api-keys list --customer NAME to list them", more)
	}

	if len(c.Left) > 0 {
		w.linef("")
		w.row("POLICY", "LIMIT", "PER", "SET BY", "LEFT", "FULL IN")
	}
	for _, l := range c.Left {
		addLimitRow(w, l)
	}
	if len(c.TopUps) > 0 {
		w.linef("")
		addTopUpRows(w, c.TopUps...)
	}
	if len(c.Refusals.Rows) > 0 {
		w.linef("")
		addRefusalRows(w, c.Refusals.Rows)
	}
	if more := c.Refusals.Total - len(c.Refusals.Rows); more > 0 {
		w.linef("and %d more: run weir refusals NAME to list them", more)
	}
	for _, gap := range refusalGaps(&c.Refusals) {
		w.linef("%s", gap)
	}

	w.linef("")
	addBillRows(w, c.Bill)
	return w.flush()
}

func addLimitRow(w *table, l policy.CustomerLimit) {
	limit, left := withMoney(l.Limit, l.Currency), withMoney(int64(l.Remaining), l.Currency)
	switch {
	case l.Limit == policy.Unlimited:
		limit, left = "unlimited", "-"
	case len(l.Per) > 0:
		left = "counted by " + strings.Join(l.Per, ", ")
	case l.Remaining < 0:
		left = "unknown"
	}
	if l.Burst > 0 && l.Burst != l.Limit {
		limit += " with burst " + withMoney(l.Burst, l.Currency)
	}
	if l.Overdrawn > 0 {
		left += " (overdrawn by " + withMoney(l.Overdrawn, l.Currency) + ")"
	}
	full := "-"
	if l.ResetAfterMS > 0 {
		full = readableMS(l.ResetAfterMS)
	}
	if l.ToppedUp > 0 {
		l.From += " and top-ups"
	}
	w.row(l.Policy, limit, cmp.Or(l.Window, "-"), l.From, left, full)
}

// withMoney writes units. If they are millionths of a currency, it adds the amount.
func withMoney(units int64, currency string) string {
	if currency == "" {
		return fmt.Sprint(units)
	}
	return fmt.Sprintf("%d (%s)", units, invoice.FormatMillionths(units, currency))
}

func addBillRows(w *table, bill api.CustomerBill) {
	switch {
	case bill.Error != "":
		w.linef("no bill for %s: %s", bill.Month, oneLine(bill.Error))
		return
	case len(bill.Invoices) == 0:
		w.linef("bill for %s: no charges so far", bill.Month)
	default:
		w.row("BILL FOR "+bill.Month, "QUANTITY", "AMOUNT")
	}
	for _, in := range bill.Invoices {
		for _, line := range in.Lines {
			quantity := strings.TrimSpace(fmt.Sprint(line.Quantity, " ", invoice.Noun(line.Quantity, line.Unit)))
			w.row(line.Name, quantity, fmt.Sprint(line.Amount, " ", in.Currency))
		}
		w.row("total so far", "", fmt.Sprint(in.Total, " ", in.Currency))
	}
	if bill.Closed {
		w.linef("the month is closed: later charges appear on next month's invoice")
	}
	if !bill.Complete {
		w.linef("some usage may be missing from this bill: run weir invoice for details")
	}
}

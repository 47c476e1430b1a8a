package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
)

func customersCommand() *cobra.Command {
	c := customersListCommand()
	c.Use = "customers"
	c.Aliases = nil
	c.Short = "Show and change customers"
	c.Args = args(unknownCommand)
	c.Example = "  weir customers create acme --plan free\n  weir customers set acme --plan pro\n  weir customers show acme"
	c.AddCommand(customersCreateCommand(), customersListCommand(), customersShowCommand(), customersSetCommand(),
		suspensionCommand("suspend", "Suspend a customer so that its requests get 403; API keys are kept and the plan fee still applies", true),
		suspensionCommand("resume", "Resume a suspended customer", false), customersMoveCommand(), customersDeleteCommand(),
		customersCancelTopUpCommand())
	return c
}

// sendCustomers is send for an endpoint of customers or keys. It says if a change may have been made.
func sendCustomers[In, Out any](ctx context.Context, f *apiFlags, e api.Endpoint[In, Out], request In) (api.Reply[Out], error) {
	reply, err := send(ctx, f, e, request)
	if e.Method() != http.MethodGet && lostReply(err) {
		err = fmt.Errorf("%w\nthe change may have been made: check with weir changes", err)
	}
	return reply, err
}

// nonEmptyFlag adds a flag that refuses an empty value, such as that of an unset shell variable.
func nonEmptyFlag(c *cobra.Command, value *api.NonEmpty, name, usage string) {
	c.Flags().Func(name, usage, func(text string) error {
		if text == "" {
			return errors.New("the value must not be empty")
		}
		*value = api.NonEmpty(text)
		return nil
	})
}

func printNotes(cmd *cobra.Command, warnings []string) {
	for _, w := range warnings {
		cmd.PrintErrln("warning:", oneLine(w))
	}
}

// moment prints a time as the gateway sent it, in usage.timezone.
func moment(t time.Time, ifZero string) string {
	if t.IsZero() {
		return ifZero
	}
	return t.Format("2006-01-02 15:04:05 Z07:00")
}

// pageFlags select a part of a long list.
type pageFlags struct {
	limit int
	after string
	all   bool
}

func (p *pageFlags) add(c *cobra.Command) {
	c.Flags().IntVar(&p.limit, "limit", 100, "maximum number of results to list")
	c.Flags().StringVar(&p.after, "after", "", "start after this entry; use the value printed with the previous page")
	c.Flags().BoolVar(&p.all, "all", false, "list all results without paging")
}

// each calls fetch for one page after the other, and returns where the list goes on. fetch returns the page's size and next.
func (p *pageFlags) each(fetch func(api.Paging) (n int, next string, err error)) (next string, err error) {
	if p.limit < 1 {
		return "", usageError{errors.New("--limit must be at least 1")}
	}
	next = p.after
	for left := p.limit; left > 0 || p.all; {
		paging := api.Paging{After: next, Limit: api.MaxPage}
		if !p.all {
			paging.Limit = api.Limit(min(left, api.MaxPage))
		}
		var n int
		if n, next, err = fetch(paging); err != nil || next == "" {
			return "", err
		}
		left -= n
	}
	return next, nil
}

func printMore(cmd *cobra.Command, next string) {
	if next != "" {
		cmd.PrintErrf("more results are available: add --after %q for the next page, or --all\n", next)
	}
}

func customersListCommand() *cobra.Command {
	var gw apiFlags
	var q api.CustomersQuery
	var pages pageFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List customers", Args: args(cobra.NoArgs),
		Example: "  weir customers list --plan pro\n  weir customers list --search example.com --all",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			all := api.CustomerPage{Customers: []api.Customer{}}
			all.Next, err = pages.each(func(paging api.Paging) (int, string, error) {
				q.Paging = paging
				reply, err := sendCustomers(cmd.Context(), &gw, api.ListCustomers, q)
				all.Customers = append(all.Customers, reply.Value.Customers...)
				all.Total = reply.Value.Total
				return len(reply.Value.Customers), reply.Value.Next, err
			})
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), all)
			}
			defer printMore(cmd, all.Next)
			defer printNotes(cmd, warningsOf(all.Customers))
			return printCustomers(cmd, all.Customers...)
		},
	}
	gw.add(c)
	pages.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&q.Search, "search", "", "list only customers whose name contains this text (case-insensitive)")
	c.Flags().StringVar(&q.Plan, "plan", "", "list only customers on this plan")
	c.Flags().BoolVar(&q.Suspended, "suspended", false, "list only suspended customers")
	return c
}

// warningsOf returns the customers' warnings, each after its customer's name.
func warningsOf(customers []api.Customer) (all []string) {
	for _, c := range customers {
		for _, warning := range c.Warnings {
			all = append(all, c.Name+": "+warning)
		}
	}
	return all
}

func customerState(c api.Customer) string {
	if c.Suspended {
		return "suspended"
	}
	return "active"
}

func ownLimits(c api.Customer) (all []string) {
	for _, policy := range slices.Sorted(maps.Keys(c.Limits)) {
		all = append(all, policy+"="+ownLimit(c.Limits[policy]))
	}
	return all
}

func ownLimit(l api.CustomerLimit) string {
	text := fmt.Sprint(l.Limit)
	if l.Limit == config.Unlimited {
		text = "unlimited"
	}
	if l.Burst > 0 {
		text += fmt.Sprint(" with burst ", l.Burst)
	}
	if !l.Until.IsZero() {
		text += " until " + moment(l.Until, "")
	}
	if l.Then != nil {
		text += " and then " + ownLimit(*l.Then)
	}
	return text
}

func printCustomers(cmd *cobra.Command, rows ...api.Customer) error {
	w := newTable(cmd.OutOrStdout(), "NAME", "PLAN", "STATE", "SOURCE", "CUSTOM LIMITS")
	for _, c := range rows {
		w.row(c.Name, cmp.Or(c.Plan, "-")+nextPlan(c), customerState(c), c.Source, cmp.Or(strings.Join(ownLimits(c), ", "), "-"))
	}
	return w.flush()
}

// customerWrite is what the commands that create or change a customer share.
type customerWrite struct {
	gw     apiFlags
	asJSON bool
}

func (w *customerWrite) add(c *cobra.Command) {
	w.gw.add(c)
	w.gw.addChange(c)
	jsonFlag(c, &w.asJSON)
}

func (w *customerWrite) print(cmd *cobra.Command, reply api.Reply[api.Customer], err error) error {
	if err != nil {
		return withoutPositions(err)
	}
	printNotes(cmd, reply.Value.Warnings)
	if w.asJSON {
		return writeBody(cmd.OutOrStdout(), reply.Body)
	}
	return printCustomers(cmd, reply.Value)
}

func (w *customerWrite) change(cmd *cobra.Command, name string, change api.CustomerChange) error {
	update := api.CustomerUpdate{CustomerPath: api.CustomerPath{Name: name}, Body: change}
	reply, err := sendCustomers(cmd.Context(), &w.gw, api.ChangeCustomer, update)
	return w.print(cmd, reply, err)
}

// termsFlags set a customer's plan and own limits.
type termsFlags struct {
	plan, until    string
	limits, bursts []string
	details        []string
}

// groupedNumber matches POLICY=NUMBER in a list, if the number has thousands separators.
var groupedNumber = regexp.MustCompile(`([^,=]+=\+?)(\d+(?:[,_' ]\d{2,3})*[,_' ]\d{3})(?:,|$)`)

// rejectSeparators explains a value such as monthly=10,000, which the flag has already split at the comma.
func rejectSeparators(flag string, pairs []string) error {
	match := groupedNumber.FindStringSubmatch(strings.Join(pairs, ","))
	if match == nil {
		return nil
	}
	prefix, number := match[1], match[2]
	digits := strings.NewReplacer(",", "", "_", "", "'", "", " ", "").Replace(number)
	return usageError{fmt.Errorf("%s %q: numbers can't contain thousands separators: use %s %s",
		flag, prefix+number, flag, prefix+digits)}
}

func (f *termsFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.plan, "plan", "", `name of a plan in the configuration file, or "" for no plan`)
	c.Flags().StringArrayVar(&f.details, "detail", nil, "text for the customer's invoices as NAME=VALUE, or NAME= to remove it; repeatable")
	c.Flags().StringSliceVar(&f.limits, "limit", nil, "custom limit as POLICY=NUMBER, POLICY=10GiB or POLICY=unlimited, or POLICY=plan to remove it; repeatable")
	c.Flags().StringSliceVar(&f.bursts, "burst", nil, "burst for a custom limit, as POLICY=NUMBER (default: the limit; a raise keeps a larger burst)")
	c.Flags().StringVar(&f.until, "until", "", "when the custom limits expire: a date (00:00 in usage.timezone), a timestamp, or a duration such as 30d")
}

func (f *termsFlags) change(cmd *cobra.Command) (change api.CustomerChange, err error) {
	if err := errors.Join(rejectSeparators("--limit", f.limits), rejectSeparators("--burst", f.bursts)); err != nil {
		return change, err
	}
	if cmd.Flags().Changed("plan") {
		change.Plan = &f.plan
	}
	change.Details, err = parseDetails(f.details)
	if err != nil {
		return change, err
	}
	change.Limits = map[string]*api.LimitChange{}
	setsLimit := false
	for _, pair := range f.limits {
		if isTopUp(pair) {
			return change, errTopUpAlone
		}
		policy, text, _ := strings.Cut(pair, "=")
		if strings.EqualFold(text, "plan") {
			change.Limits[policy] = nil
			continue
		}
		n, err := config.ParseUnits(text)
		if strings.EqualFold(text, "unlimited") {
			n = config.Unlimited
		} else if err != nil || n < 0 {
			return change, usageError{fmt.Errorf("--limit %q: use POLICY=NUMBER such as monthly=5000 or uploads=10GiB, or POLICY=plan to remove the custom limit", pair)}
		}
		change.Limits[policy] = &api.LimitChange{Limit: &n, Until: f.until}
		setsLimit = true
	}
	for _, pair := range f.bursts {
		policy, text, _ := strings.Cut(pair, "=")
		n, err := config.ParseUnits(text)
		if err != nil || n < 1 || isTopUp(pair) || change.Limits[policy] == nil {
			return change, usageError{fmt.Errorf("--burst %q: use POLICY=NUMBER, together with --limit for that policy", pair)}
		}
		change.Limits[policy].Burst = n
	}
	if f.until != "" && !setsLimit {
		return change, usageError{errors.New("--until applies to custom limits, not to the plan: add --limit POLICY=NUMBER")}
	}
	return change, nil
}

func parseDetails(pairs []string) (map[string]string, error) {
	details := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || !utf8.ValidString(pair) {
			return nil, usageError{fmt.Errorf("--detail %q: use NAME=VALUE in UTF-8, such as email=billing@acme.example", pair)}
		}
		details[name] = value
	}
	return details, nil
}

// customerName accepts one argument that is not empty.
var customerName = args(cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, a []string) error {
	if a[0] == "" {
		return errors.New("the customer's name is empty")
	}
	if strings.Trim(a[0], "./") == "" { // a URL would swallow it
		return fmt.Errorf("%q is not a valid customer name", a[0])
	}
	return nil
}))

func customersCreateCommand() *cobra.Command {
	var w customerWrite
	var terms termsFlags
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a customer", Args: customerName,
		Example: "  weir customers create acme --plan free\n  weir customers create ada@example.com --plan pro",
		RunE: func(cmd *cobra.Command, a []string) error {
			change, err := terms.change(cmd)
			if err != nil {
				return err
			}
			creation := api.CustomerCreation{Body: api.NewCustomer{Name: a[0], CustomerChange: change}}
			reply, err := sendCustomers(cmd.Context(), &w.gw, api.CreateCustomer, creation)
			return w.print(cmd, reply, err)
		},
	}
	w.add(c)
	terms.add(c)
	return c
}

func customersSetCommand() *cobra.Command {
	var w customerWrite
	var terms termsFlags
	var from string
	var id api.NonEmpty
	c := &cobra.Command{
		Use: "set NAME", Short: "Change a customer's plan, custom limits or details", Args: customerName,
		Long: "Change a customer's plan, custom limits or details. Settings that you omit are unchanged, and usage is not reset.\n" +
			"--limit POLICY=+NUMBER is a top-up: it adds to a quota until the quota renews.",
		Example: `  weir customers set acme --plan pro
  weir customers set acme --plan free --from 2027-02-01
  weir customers set acme --detail tax_number=DE123456789
  weir customers set acme --limit monthly=5000 --until 30d
  weir customers set acme --limit monthly=plan
  weir customers set acme --limit monthly=+50000 --id payment-8812`,
		RunE: func(cmd *cobra.Command, a []string) error {
			if id != "" || slices.ContainsFunc(terms.limits, isTopUp) {
				return w.topUp(cmd, a[0], terms.limits, id)
			}
			change, err := terms.change(cmd)
			if err != nil {
				return err
			}
			if change.Plan == nil && len(change.Limits)+len(change.Details) == 0 {
				return usageError{errors.New("nothing to set: add --plan, --limit or --detail after the name")}
			}
			change.From = from
			return w.change(cmd, a[0], change)
		},
	}
	fromFlag(c, &from)
	nonEmptyFlag(c, &id, "id", "idempotency `ID` for a top-up, so that it is applied only once even if you repeat the command")
	w.add(c)
	terms.add(c)
	return c
}

func suspensionCommand(verb, short string, suspended bool) *cobra.Command {
	var w customerWrite
	c := &cobra.Command{
		Use: verb + " NAME", Short: short, Args: customerName, Example: "  weir customers " + verb + " acme --note 'invoice 2026-11'",
		RunE: func(cmd *cobra.Command, a []string) error {
			return w.change(cmd, a[0], api.CustomerChange{Suspended: &suspended})
		},
	}
	w.add(c)
	return c
}

func customersDeleteCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "delete NAME", Aliases: []string{"rm"}, Short: "Delete a customer and revoke its keys", Args: customerName,
		Long: `Delete a customer and revoke its API keys. Its plan fee stops, but existing charges stay on its invoices.
Requests that authenticate as this customer with a JWT, certificate or password get 403 until you create the customer again.`,
		Example: "  weir customers delete acme --note 'contract ended'",
		RunE: func(cmd *cobra.Command, a []string) error {
			reply, err := sendCustomers(cmd.Context(), &gw, api.DeleteCustomer, api.CustomerPath{Name: a[0]})
			if err != nil {
				return err
			}
			printNotes(cmd, reply.Value.Warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "deleted %s; keys revoked: %d\n", oneLine(a[0]), reply.Value.RevokedKeys)
			return nil
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

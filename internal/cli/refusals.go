package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/usage/invoice"
)

func refusalsCommand() *cobra.Command {
	var gw apiFlags
	var query api.RefusalsQuery
	var asJSON bool
	c := &cobra.Command{
		Use: "refusals [KEY]", Short: "Show whom the policies have refused in the last 14 days, and why", Args: args(cobra.MaximumNArgs(1)),
		Long: `Show whom the policies have refused on all gateways, or would have refused in shadow mode.
Without a key, it lists who was refused most. KEY is a customer, an address, or any other value that a policy counts by.
A secret is found by its value. Times are in your local time zone.`,
		Example: "  weir refusals acme --at 14:03\n  weir refusals --policy per-client --since 7d",
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) > 0 {
				query.Key = a[0]
				if query.Key == "" {
					return errors.New("the key is empty: leave it out to list all keys")
				}
			}
			reply, err := send(cmd.Context(), &gw, api.ListRefusals, query)
			if err != nil {
				return err
			}
			for _, gap := range refusalGaps(&reply.Value) {
				gw.warnOnce(gap)
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printRefusals(cmd, &reply.Value, query.Key != "")
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&query.Policy, "policy", "", "show only this policy's refusals")
	c.Flags().Func("at", "show only the refusals around this `time`, such as 14:03 or '2026-12-24 14:03'", func(text string) error {
		at, err := parsePastMinute(text, time.Now())
		query.At = at.Format(time.RFC3339)
		return err
	})
	c.Flags().StringVar(&query.Since, "since", "", "show only the refusals of this last `duration`, such as 2h or 7d")
	c.Flags().Uint64Var((*uint64)(&query.Limit), "limit", 100, "maximum `number` of rows to show")
	c.MarkFlagsMutuallyExclusive("at", "since")
	return c
}

// parsePastMinute parses a local time. Without a date, it is the last time that the clock showed it.
func parsePastMinute(text string, now time.Time) (at time.Time, err error) {
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if clock, err := time.Parse(layout, text); err == nil {
			at = time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), 0, 0, now.Location())
			if at.After(now) {
				at = at.AddDate(0, 0, -1)
			}
			return at, nil
		}
	}
	if !strings.Contains(text, ":") || setLocalTime(&at)(text) != nil {
		return at, errors.New("use a time such as 14:03, '2026-12-24 14:03' or 2026-12-24T14:03:00Z")
	}
	return at, nil
}

// refusalGaps says what a list may lack.
func refusalGaps(list *api.Refusals) (gaps []string) {
	if len(list.Missing) > 0 {
		gaps = append(gaps, "the refusals of these gateways are missing: "+strings.Join(list.Missing, ", "))
	}
	return append(gaps, list.Notes...)
}

func printRefusals(cmd *cobra.Command, list *api.Refusals, hasKey bool) error {
	w := newTable(cmd.OutOrStdout())
	if list.Total == 0 && (hasKey || len(list.Others) == 0) {
		w.linef("no refusals found")
	} else {
		addRefusalRows(w, list.Rows)
	}
	var others uint64
	for _, o := range list.Others {
		others += o.Count
		if !hasKey {
			w.row("(other keys)", o.Policy, localMinute(o.First), localMinute(o.Last), strconv.FormatUint(o.Count, 10), o.Mode, "-", "-")
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	if more := list.Total - len(list.Rows); more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d more are not shown: use --limit\n", more)
	}
	if hasKey && others > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d refusals in this period have no row, because too many keys were refused. Some may be this key's\n", others)
	}
	return nil
}

// refusalMarks follow the mode of a row whose reason is not the usual one.
var refusalMarks = map[string]string{
	"bad_request":       " (400)",
	"store_unavailable": " (Redis down)",
	"stream_paused":     " (stream paused)",
	"stream_closed":     " (stream closed)",
}

func addRefusalRows(w *table, rows []api.Refusal) {
	w.row("KEY", "POLICY", "FIRST", "LAST", "REFUSED", "MODE", "LIMIT", "SET BY")
	for _, r := range rows {
		key := r.Key
		if r.Customer != "" && r.Customer != r.Key {
			key += " (" + r.Customer + ")"
		}
		mode := r.Mode + refusalMarks[r.Reason]
		source := cmp.Or(map[string]string{"customer": "custom limit", "adaptive": "adaptive cut"}[r.Source], r.Source)
		w.row(oneLine(key), r.Policy, localMinute(r.First), localMinute(r.Last), strconv.FormatUint(r.Count, 10), mode, refusalLimit(&r), source)
	}
}

func localMinute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

func refusalLimit(r *api.Refusal) string {
	text := strconv.FormatInt(r.Limit, 10)
	if r.Currency != "" {
		text = invoice.FormatMillionths(r.Limit, r.Currency)
	}
	switch r.Window {
	case "":
		text += " at once"
	case "never":
		text += " in total"
	default:
		text += " per " + r.Window
	}
	switch {
	case r.ConfiguredLimit != 0:
		text += fmt.Sprintf(" (configured: %d)", r.ConfiguredLimit)
	case r.Burst != r.Limit:
		text += fmt.Sprintf(", burst %d", r.Burst)
	}
	return text
}

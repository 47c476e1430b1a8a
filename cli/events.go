package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/event"
)

func eventsCommand() *cobra.Command {
	var api apiFlags
	var types []string
	var asJSON bool
	var limit int
	c := &cobra.Command{
		Use: "events", Short: "Show what has happened at a running gateway", Args: args(cobra.NoArgs),
		Long: `List a gateway's latest events, oldest first: limits reached, breakers, endpoints, configuration changes, certificates and usage.
Times are local. The gateway keeps the last 1,000 events of each type until it stops.`,
		Example: "  weir events\n  weir events --type limit.reached --limit 200\n  weir events --type 'breaker.*,endpoint.*' --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return usageError{errors.New("events: --limit must be at least 1")}
			}
			var list []event.Event
			query := url.Values{"type": types, "limit": {fmt.Sprint(limit)}}
			if err := api.call(cmd.Context(), http.MethodGet, "/api/v1/events?"+query.Encode(), nil, &list); err != nil {
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			if !asJSON {
				fmt.Fprintln(w, "TIME\tTYPE\tSUBJECT\tDETAIL")
			}
			for _, e := range slices.Backward(list) {
				if asJSON {
					if err := json.NewEncoder(w).Encode(json.RawMessage(e.JSON())); err != nil { // on one line
						return err
					}
				} else {
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", e.Time.Local().Format(time.DateTime), e.Type, cmp.Or(oneLine(e.Subject), "-"), oneLine(summarize(e)))
				}
			}
			return w.Flush()
		},
	}
	c.AddCommand(setAsideCommand(), resendCommand(), discardCommand())
	api.add(c)
	c.Flags().StringSliceVar(&types, "type", nil, "list only these types, such as limit.reached or 'breaker.*'")
	c.Flags().BoolVar(&asJSON, "json", false, "print CloudEvents, one a line")
	c.Flags().IntVar(&limit, "limit", 50, "list at most this many events")
	return c
}

// summarize returns the main facts of an event that its subject does not give.
func summarize(e event.Event) string {
	var data map[string]json.RawMessage
	_ = json.Unmarshal(e.Data, &data)
	_ = json.Unmarshal(data["total"], &data) // only usage has it
	var facts []string
	for _, name := range []string{"policy", "route", "cause", "detail", "action", "who", "revision", "not_after", "requests", "refused", "units"} {
		if value := string(data[name]); value != "" && value != `""` {
			facts = append(facts, name+"="+value)
		}
	}
	return strings.Join(facts, " ")
}

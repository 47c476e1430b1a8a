package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/telemetry/event"
)

func eventsCommand() *cobra.Command {
	var gw apiFlags
	var types []string
	var asJSON bool
	var limit int
	c := &cobra.Command{
		Use: "events", Short: "Show recent events on a running gateway", Args: args(cobra.NoArgs),
		Long: `List a gateway's latest events, oldest first: limits reached, breakers, endpoints, configuration changes, certificates and usage.
Times are local. The gateway keeps the last 1,000 events of each type until it stops.`,
		Example: "  weir events\n  weir events --type limit.reached --limit 200\n  weir events --type 'breaker.*,endpoint.*' --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return usageError{errors.New("events: --limit must be at least 1")}
			}
			list, err := call(cmd.Context(), &gw, api.ListEvents, api.EventsQuery{Types: types, Limit: api.Limit(limit)})
			if err != nil {
				return err
			}
			slices.Reverse(list)
			if asJSON {
				for _, e := range list {
					if err := json.NewEncoder(cmd.OutOrStdout()).Encode(json.RawMessage(e.JSON())); err != nil { // on one line
						return err
					}
				}
				return nil
			}
			w := newTable(cmd.OutOrStdout(), "TIME", "TYPE", "SUBJECT", "DETAIL")
			for _, e := range list {
				w.row(e.Time.Local().Format(time.DateTime), e.Type, cmp.Or(oneLine(e.Subject), "-"), summarize(e))
			}
			return w.flush()
		},
	}
	c.AddCommand(setAsideCommand(), resendCommand(), discardCommand())
	gw.add(c)
	c.Flags().StringSliceVar(&types, "type", nil, "list only these types, such as limit.reached or 'breaker.*'")
	jsonFlag(c, &asJSON)
	c.Flag("json").Usage = "print CloudEvents, one per line"
	c.Flags().IntVar(&limit, "limit", 50, "list at most this many events")
	return c
}

// summarize returns the main facts of an event that its subject does not give.
func summarize(e event.Event) string {
	var data map[string]json.RawMessage
	_ = json.Unmarshal(e.Data, &data)
	_ = json.Unmarshal(data["total"], &data) // only usage has it
	var facts []string
	for _, name := range []string{"policy", "route", "cause", "detail", "key_id", "plan", "action", "who", "revision", "not_after", "requests", "refused", "units"} {
		if value := string(data[name]); value != "" && value != `""` {
			facts = append(facts, name+"="+value)
		}
	}
	return strings.Join(facts, " ")
}

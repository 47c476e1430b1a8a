package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
)

// fromFlag dates a change of plan ahead.
func fromFlag(c *cobra.Command, from *string) {
	c.Flags().StringVar(from, "from", "",
		"when the plan takes effect: a date (00:00 in usage.timezone), a timestamp, or a duration such as 14d (default now)")
}

// nextPlan describes a customer's scheduled change, to follow its plan.
func nextPlan(c api.Customer) string {
	if c.Next == nil {
		return ""
	}
	return fmt.Sprintf(" (%s from %s)", cmp.Or(c.Next.Plan, "none"), moment(c.Next.From, ""))
}

func customersMoveCommand() *cobra.Command {
	var w customerWrite
	var request api.PlanMoveRequest
	c := &cobra.Command{
		Use: "move", Short: "Move all customers from one plan to another", Args: args(cobra.NoArgs),
		Long: "Move all customers in the control store from one plan to another. Scheduled " +
			"moves to the old plan are updated too. The command is safe to repeat.",
		Example: `  weir customers move --plan pro --to enterprise
  weir customers move --plan enterprise --to pro --from 2027-02-01`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.Name == "" || request.Body.To == "" {
				return usageError{errors.New("specify both plans, for example --plan gold --to pro")}
			}
			reply, err := send(cmd.Context(), &w.gw, api.MoveCustomers, request)
			if err != nil {
				return withoutPositions(err)
			}
			printNotes(cmd, reply.Value.Warnings)
			if w.asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			fmt.Fprintln(cmd.OutOrStdout(), moveSummary(request, reply.Value.Moved))
			return nil
		},
	}
	w.add(c)
	c.Flags().StringVar(&request.Name, "plan", "", "plan to move customers from")
	c.Flags().StringVar(&request.Body.To, "to", "", "plan to move customers to")
	fromFlag(c, &request.Body.From)
	return c
}

func moveSummary(request api.PlanMoveRequest, customers int) string {
	verb := "moved"
	if request.Body.From != "" {
		verb = "scheduled to move"
	}
	return fmt.Sprintf("customers %s from %s to %s: %d", verb, oneLine(request.Name), request.Body.To, customers)
}

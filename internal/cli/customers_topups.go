package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
)

var errTopUpAlone = usageError{errors.New("a top-up can't be combined with other changes: run weir customers set NAME --limit POLICY=+NUMBER --id ID")}

func isTopUp(pair string) bool { return strings.Contains(pair, "=+") }

// topUp runs weir customers set for --limit POLICY=+NUMBER. It takes no other change, which a repeated command would make again.
func (w *customerWrite) topUp(cmd *cobra.Command, name string, limits []string, id api.NonEmpty) error {
	if err := rejectSeparators("--limit", limits); err != nil {
		return err
	}
	changesMore := slices.ContainsFunc([]string{"plan", "from", "detail", "burst", "until"}, cmd.Flags().Changed)
	if changesMore || len(limits) != 1 || !isTopUp(limits[0]) {
		return errTopUpAlone
	}
	policy, text, _ := strings.Cut(limits[0], "=")
	units, err := config.ParseUnits(strings.TrimPrefix(text, "+"))
	if err != nil || units < 0 {
		return usageError{fmt.Errorf("--limit %q: use a whole number after the plus sign, such as credit=+5000", limits[0])}
	}
	reply, err := sendCustomers(cmd.Context(), &w.gw, api.CreateTopUp, api.TopUpCreation{
		CustomerPath: api.CustomerPath{Name: name},
		Body:         api.NewTopUp{Policy: policy, Units: int64(units), ID: id},
	})
	return w.printTopUp(cmd, reply, err)
}

func customersCancelTopUpCommand() *cobra.Command {
	var w customerWrite
	c := &cobra.Command{
		Use: "cancel-top-up NAME ID", Short: "Cancel a top-up", Args: args(cobra.ExactArgs(2)),
		Long:    "Cancel a top-up. Units that the customer has already used remain recorded as usage. Repeating the top-up with the same ID has no effect.",
		Example: "  weir customers cancel-top-up acme payment-8812 --note refunded",
		RunE: func(cmd *cobra.Command, a []string) error {
			path := api.TopUpPath{CustomerPath: api.CustomerPath{Name: a[0]}, ID: a[1]}
			reply, err := sendCustomers(cmd.Context(), &w.gw, api.CancelTopUp, path)
			return w.printTopUp(cmd, reply, err)
		},
	}
	w.add(c)
	return c
}

func (w *customerWrite) printTopUp(cmd *cobra.Command, reply api.Reply[api.TopUp], err error) error {
	if err != nil {
		return withoutPositions(err)
	}
	printNotes(cmd, reply.Value.Warnings)
	if w.asJSON {
		return writeBody(cmd.OutOrStdout(), reply.Body)
	}
	if reply.Value.Repeated {
		cmd.PrintErrln("this top-up was already applied, so nothing was added")
	}
	t := newTable(cmd.OutOrStdout())
	addTopUpRows(t, reply.Value)
	return t.flush()
}

func addTopUpRows(w *table, topUps ...api.TopUp) {
	w.row("TOP-UP", "ADDS", "STATE", "CREATED", "ENDS")
	for _, t := range topUps {
		w.row(t.ID, t.Policy+"=+"+withMoney(t.Units, t.Currency), t.State, moment(t.Created, ""), moment(t.Until, "never"))
	}
}

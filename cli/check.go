package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/api"
)

func checkCommand() *cobra.Command {
	var gw apiFlags
	var key, endpoint string
	var tokens int64
	var metadata, policies []string
	var asJSON bool
	c := &cobra.Command{
		Use: "check --key KEY", Short: "Charge a key against a running gateway's limits", Args: args(cobra.NoArgs),
		Long: `Charge a key against a running gateway's limits, like POST /api/v1/check.
Each policy is paid its cost, or else --tokens; --tokens 0 only shows what is left.
Set dimensions with -m; policies that need other dimensions do not apply. Exits 0 if allowed, otherwise 1.`,
		Example: `  weir check --key user:12345 -m user_id=12345 -m tenant=acme
  weir check --key acme --policy tenant-monthly -m tenant=acme -m method=POST
  weir check --key user:12345 --tokens 0 -m user_id=12345 --endpoint /api/data --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if key == "" {
				return usageError{errors.New("check: the key is missing. Write --key, for example --key user:12345")}
			}
			values, err := parseMetadata(metadata, endpoint)
			if err != nil {
				return err
			}
			check := api.CheckRequest{Key: key, Metadata: values, Policies: policies}
			if cmd.Flags().Changed("tokens") {
				check.Tokens = &tokens
			}
			reply, err := send(cmd.Context(), &gw, api.Check, api.Checks{Body: api.CheckBody{CheckRequest: &check}})
			if err != nil {
				return err
			}
			result := reply.Value.CheckResult
			if result == nil {
				return gw.client.Foreign(reply.Status, api.Check.Path())
			}
			if asJSON {
				err = writeBody(cmd.OutOrStdout(), reply.Body)
			} else {
				err = printCheck(cmd.OutOrStdout(), result)
			}
			if err == nil && !result.Allowed {
				err = fmt.Errorf("%s may not spend %d: %s", key, cmp.Or(tokens, refusedCost(result)), result.Reason)
			}
			return err
		},
	}
	c.Flags().StringVar(&key, "key", "", "the key to charge, such as user:12345")
	c.Flags().Int64Var(&tokens, "tokens", 0, "units to spend instead of each policy's cost; 0 only shows what is left")
	c.Flags().StringArrayVar(&policies, "policy", nil, "charge only this policy and its ancestors; repeatable")
	c.Flags().StringArrayVarP(&metadata, "metadata", "m", nil, "value of a dimension, name=value; repeatable")
	c.Flags().StringVar(&endpoint, "endpoint", "", "request path, for matching routes and policies")
	jsonFlag(c, &asJSON)
	gw.add(c) // after --key, which keeps its meaning
	return c
}

// refusedCost returns the highest cost that a policy refused.
func refusedCost(r *api.CheckResult) (cost int64) {
	for _, d := range r.Decisions {
		if !d.Allowed {
			cost = max(cost, d.Cost)
		}
	}
	return cost
}

// parseMetadata reads name=value pairs, and the endpoint, which is one of them.
func parseMetadata(pairs []string, endpoint string) (map[string]string, error) {
	values := map[string]string{}
	if endpoint != "" {
		values["endpoint"] = endpoint
	}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, usageError{fmt.Errorf("check: -m %q: write name=value", pair)}
		}
		if _, twice := values[name]; twice {
			return nil, usageError{fmt.Errorf("check: %s is given twice", name)}
		}
		values[name] = value
	}
	return values, nil
}

// printCheck writes the answer to a check for people.
func printCheck(out io.Writer, r *api.CheckResult) error {
	w := newTable(out)
	switch {
	case !r.Allowed && r.RetryAfterMS > 0:
		w.row("refused", fmt.Sprintf("%s: next in %d ms", r.Key, r.RetryAfterMS))
	case !r.Allowed && r.RetryAfterMS == -1:
		w.row("refused", fmt.Sprintf("%s: until other requests finish", r.Key))
	case !r.Allowed && r.RetryAfterMS == -2:
		w.row("refused", fmt.Sprintf("%s: that much is never allowed at once", r.Key))
	case !r.Allowed:
		w.row("refused", r.Key)
	case len(r.Decisions) == 0:
		w.row("allowed", fmt.Sprintf("%s: no policy applies", r.Key))
	default:
		w.row("allowed", fmt.Sprintf("%s: %d left", r.Key, r.Remaining))
	}
	if r.WaitMS > 0 {
		w.row("wait", fmt.Sprintf("%d ms first", r.WaitMS))
	}
	for _, d := range r.Decisions {
		verdict := "allows"
		if !d.Allowed {
			verdict = "refuses"
		}
		how := d.Mode
		if d.Action != "" {
			how += ", " + d.Action
		}
		w.row("policy",
			fmt.Sprintf("%s%s (%s): %s, %d left, limit %d", strings.Repeat("  ", d.Level), d.Policy, how, verdict,
				d.Remaining, d.Limit))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		w.row("header", fmt.Sprintf("%s: %s", name, r.Headers[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Skipped)) {
		w.row("note", fmt.Sprintf("%s does not apply: %s", name, r.Skipped[name]))
	}
	if len(r.Unknown) > 0 {
		w.row("note", fmt.Sprintf("no dimension is called %s", strings.Join(r.Unknown, ", ")))
	}
	return w.flush()
}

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

	"weir/internal/admin/api"
	"weir/internal/files/textfile"
)

func checkCommand() *cobra.Command {
	var gw apiFlags
	var key, customer, apiKey, endpoint, listener string
	var tokens int64
	var metadata, policies, headers []string
	var asJSON bool
	var data string
	c := &cobra.Command{
		Use:   "check --key KEY | --customer NAME | --api-key KEY | -H HEADER",
		Short: "Charge a request from one client against a running gateway's limits", Args: args(cobra.NoArgs),
		Long: `Charge a request from one client against a running gateway's limits, like POST /api/v1/check.
Each policy charges its own cost unless you set --tokens. Use --tokens 0 to see what is left without charging.
With --customer or --api-key, that customer is charged under its plan.
Set dimensions with -m; policies that need other dimensions do not apply. Exits 0 if allowed, otherwise 1.`,
		Example: `  weir check --key user:12345 -m api_key=abc123 --endpoint /orders
  weir check --key user:12345 -m api_key=abc123 --policy monthly --tokens 0 --json
  weir check -H "X-Api-Key: abc123" --listener web --endpoint /orders
  weir check --key 203.0.113.7 -m ip=203.0.113.7
  weir check --customer acme --endpoint /orders`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if key+customer+apiKey == "" && len(headers) == 0 {
				return usageError{errors.New("check: the key is missing: pass --key, for example --key user:12345")}
			}
			values, err := parseMetadata(metadata, endpoint)
			if err != nil {
				return err
			}
			check := api.CheckRequest{Key: key, Metadata: values, Policies: policies, Customer: customer}
			if check.APIKey, err = readAPIKey(cmd, apiKey); err != nil {
				return err
			}
			if check.Headers, err = checkHeaders(headers); err != nil {
				return err
			}
			body, err := readData(cmd, data)
			if err != nil {
				return err
			}
			check.Body = string(body)
			if cmd.Flags().Changed("tokens") {
				check.Tokens = &tokens
			}
			reply, err := send(cmd.Context(), &gw, api.Check, api.Checks{Listener: listener, Body: api.CheckBody{CheckRequest: &check}})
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
			if err == nil && result.Status != 0 {
				err = fmt.Errorf("request refused for %s: %s", checked(result), result.Reason)
			} else if err == nil && !result.Allowed {
				err = fmt.Errorf("%s cannot spend %d: %s", checked(result), cmp.Or(tokens, refusedCost(result)), result.Reason)
			}
			return err
		},
	}
	c.Flags().StringVar(&key, "key", "", "client identifier to charge, such as user:12345")
	c.Flags().StringVar(&customer, "customer", "", "the customer to charge")
	c.Flags().StringVar(&apiKey, "api-key", "", "charge the customer that owns this API key (- for standard input)")
	c.Flags().Int64Var(&tokens, "tokens", 0, "units to charge instead of each policy's cost; use 0 to see the remaining units without charging")
	c.Flags().StringArrayVar(&policies, "policy", nil, "charge only this policy and its ancestors; repeatable")
	c.Flags().StringArrayVarP(&metadata, "metadata", "m", nil, "dimension value as name=value; repeatable")
	c.Flags().StringVar(&endpoint, "endpoint", "", "request path, for matching routes and policies")
	c.Flags().StringVarP(&data, "data", "d", "", "request body, as JSON or a form; use @FILE to read a file or @- for standard input")
	c.Flags().StringArrayVarP(&headers, "header", "H", nil, "request header as 'Name: value'; repeatable")
	c.Flags().StringVar(&listener, "listener", "", "listener that received the request, for matching routes")
	jsonFlag(c, &asJSON)
	gw.add(c) // after --key, which keeps its meaning
	return c
}

// checkHeaders parses the -H flags. The API accepts only one value for each header.
func checkHeaders(lines []string) (map[string]string, error) {
	header, err := parseHeaders(lines)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for name, list := range header {
		if len(list) > 1 {
			return nil, usageError{fmt.Errorf("check: header %s is specified twice", name)}
		}
		values[name] = list[0]
	}
	return values, nil
}

// readAPIKey returns the value of --api-key, which is standard input for -.
func readAPIKey(cmd *cobra.Command, flag string) (string, error) {
	if flag != "-" {
		return flag, nil
	}
	const limit = 64 << 10
	saved, err := textfile.ReadAll(cmd.InOrStdin(), limit)
	if err != nil {
		return "", fmt.Errorf("reading the API key: %w", err)
	}
	key, err := textfile.Secret(string(saved))
	if err == nil && key == "" {
		err = usageError{errors.New("--api-key -: standard input is empty")}
	}
	return key, err
}

// checked names whom a check was about.
func checked(r *api.CheckResult) string { return cmp.Or(r.Key, r.Customer, "the client") }

// callerLine describes a customer for people.
func callerLine(customer, plan, keyID string) string {
	line := customer + ", plan " + cmp.Or(plan, "none")
	if keyID != "" {
		line += ", key " + keyID
	}
	return line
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
			return nil, usageError{fmt.Errorf("check: -m %q: use name=value", pair)}
		}
		if _, twice := values[name]; twice {
			return nil, usageError{fmt.Errorf("check: %s is specified twice", name)}
		}
		values[name] = value
	}
	return values, nil
}

// printCheck writes the answer to a check for people.
func printCheck(out io.Writer, r *api.CheckResult) error {
	w, name := newTable(out), checked(r)
	switch {
	case r.Status != 0:
		w.row("refused", fmt.Sprintf("%s: %d, %s", name, r.Status, r.Reason))
	case !r.Allowed && r.RetryAfterMS > 0:
		w.row("refused", fmt.Sprintf("%s: retry in %s", name, readableMS(r.RetryAfterMS)))
	case !r.Allowed && r.RetryAfterMS == -1:
		w.row("refused", fmt.Sprintf("%s: retry when other requests finish", name))
	case !r.Allowed && r.ResetAfterMS == -2:
		w.row("refused", fmt.Sprintf("%s: %d left, and the quota never renews", name, r.Remaining))
	case !r.Allowed && r.RetryAfterMS == -2:
		w.row("refused", fmt.Sprintf("%s: the cost exceeds the maximum that the limit allows for one request", name))
	case !r.Allowed:
		w.row("refused", name)
	case len(r.Decisions) == 0:
		w.row("allowed", fmt.Sprintf("%s: no policy applies", name))
	case r.Limit < 0:
		w.row("allowed", name+": unlimited")
	default:
		w.row("allowed", fmt.Sprintf("%s: %d left", name, r.Remaining))
	}
	if r.Customer != "" {
		w.row("customer", callerLine(r.Customer, r.Plan, r.KeyID))
	}
	if r.Block != nil {
		w.row("block", blockLine(r.Block))
	}
	if r.WaitMS > 0 {
		w.row("wait", readableMS(r.WaitMS)+" before proceeding")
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
		left := fmt.Sprintf("%d left, limit %d", d.Remaining, d.Limit)
		if d.Limit < 0 {
			left = "unlimited"
		}
		w.row("policy", fmt.Sprintf("%s%s (%s): %s, %s", strings.Repeat("  ", d.Level), d.Policy, how, verdict, left))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		w.row("header", fmt.Sprintf("%s: %s", name, r.Headers[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Skipped)) {
		w.row("note", fmt.Sprintf("%s does not apply: %s", name, r.Skipped[name]))
	}
	if len(r.Unknown) > 0 {
		w.row("note", fmt.Sprintf("unknown dimensions: %s", strings.Join(r.Unknown, ", ")))
	}
	return w.flush()
}

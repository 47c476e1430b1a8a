package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
)

func policiesCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "policies", Short: "Show and change the policies of running gateways",
		Long: `Show and change the policies of running gateways. Policies from the configuration file can only be changed there.
One address is enough for gateways that share a control store. Repeat --admin to reach other gateways.
In a cluster without a shared control store, a change also needs --local.`,
		Example: `  weir policies ls
  weir policies apply -f policies/`,
		Args: args(unknownCommand),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(policiesLsCommand(), policiesGetCommand(), policiesApplyCommand(), policiesDeleteCommand())
	return c
}

func policiesLsCommand() *cobra.Command {
	var fleet fleetFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List the active policies", Args: args(cobra.NoArgs),
		Long: "List the active policies: first those from the configuration file, then those created through the API.",
		Example: `  weir policies ls --admin http://127.0.0.1:8080
  weir policies ls --json | jq -r '.[].name'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := cmd.OutOrStdout()
			return fleet.each(func(gw *apiFlags, prefix string) error {
				reply, err := send(cmd.Context(), gw, api.Policies.List, api.ItemsQuery{})
				if err != nil {
					return err
				}
				if asJSON {
					return writeBody(out, reply.Body)
				}
				if prefix != "" {
					fmt.Fprintln(out, strings.TrimSpace(prefix))
				}
				return printPolicies(out, reply.Value)
			})
		},
	}
	fleet.add(c)
	jsonFlag(c, &asJSON)
	c.Flag("json").Usage = "print the full policies as JSON"
	return c
}

func printPolicies(out io.Writer, rows []api.Policy) error {
	w := newTable(out, "NAME", "ALGORITHM", "LIMIT", "WINDOW", "BURST", "DIMENSIONS", "MODE", "SOURCE", "SCOPE")
	for _, r := range rows {
		if r.Misfit != nil {
			r.Source += " (rejected: see weir control status)"
		}
		window := r.Window
		if r.Algorithm == "concurrency" {
			window = "-"
		}
		w.row(r.Name, r.Algorithm, amount(r.Limit), cmp.Or(window, "-"), amount(r.Burst),
			cmp.Or(strings.Join(r.Dimensions, ","), "-"), r.Mode, r.Source, cmp.Or(r.Scope, "-"))
	}
	if err := w.flush(); err != nil {
		return err
	}
	for _, r := range rows {
		if a := r.Adaptive; a != nil {
			fmt.Fprintf(out, "%s currently allows %s\n", r.Name, a)
		}
	}
	return nil
}

// amount shows a limit or burst: "-" for one that the policy does not have.
func amount(v any) string {
	switch v := v.(type) {
	case float64:
		if v != 0 {
			return fmt.Sprintf("%.0f", v)
		}
	case string:
		return cmp.Or(v, "-")
	}
	return "-"
}

func policiesGetCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "get NAME", Short: "Print a policy with its defaults", Args: args(cobra.ExactArgs(1)),
		Long: `Print a policy as JSON, with its defaults filled in. You can pass the output to apply or paste it into a configuration file.`,
		Example: `  weir policies get per-ip > per-ip.json
  weir policies apply -f per-ip.json`,
		RunE: func(cmd *cobra.Command, a []string) error {
			reply, err := send(cmd.Context(), &gw, api.Policies.Get, api.ItemQuery{Name: a[0]})
			if err != nil {
				return err
			}
			text, err := policyText(reply.Body)
			if err != nil {
				return err
			}
			return writeJSON(cmd.OutOrStdout(), text)
		},
	}
	gw.add(c)
	return c
}

// policyText returns a policy of the API without what it says about it: where it is from. Members stay in order.
func policyText(view json.RawMessage) (json.RawMessage, error) {
	d := json.NewDecoder(bytes.NewReader(view))
	var b bytes.Buffer
	if begin, err := d.Token(); err != nil || begin != json.Delim('{') {
		return nil, errors.New("the gateway returned a policy that is not a JSON object")
	}
	b.WriteByte('{')
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return nil, err
		}
		if slices.Contains([]string{"source", "durable", "excess", "adaptive", "misfit", "warnings", "derived_bursts"}, fmt.Sprint(key)) {
			continue
		}
		if b.Len() > 1 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%q:%s", key, value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

func policiesDeleteCommand() *cobra.Command {
	var fleet fleetFlags
	c := &cobra.Command{
		Use: "delete NAME...", Aliases: []string{"rm"}, Short: "Delete policies created through the API", Args: args(cobra.MinimumNArgs(1)),
		Long: `Delete policies created through the API, along with their counters. The order does not matter.
If a policy can't be deleted, the others are still deleted and the exit code is 1.`,
		Example: "  weir policies delete per-ip",
		RunE: func(cmd *cobra.Command, names []string) error {
			made := map[string][]revision{} // at earlier gateways, by policy
			return fleet.each(func(gw *apiFlags, prefix string) error {
				return inTurn(names, func(name string) (again bool, err error) {
					reply, err := send(cmd.Context(), gw, api.Policies.Delete, api.ItemPath{Name: name})
					shared := func(r revision) bool { return r.knownTo(cmd.Context(), gw) }
					if err == nil {
						made[name] = append(made[name], revision{gw, reply.Revision()})
					} else if reply.Status != http.StatusNotFound || !slices.ContainsFunc(made[name], shared) {
						return reply.Status == http.StatusConflict && !api.IsWrongReach(err), err
					}
					fmt.Fprintf(cmd.OutOrStdout(), "%s%-10s %s\n", prefix, "deleted", name)
					return false, nil
				})
			})
		},
	}
	fleet.add(c)
	fleet.addChange(c)
	return c
}

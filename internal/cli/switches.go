package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
)

func switchesCommand() *cobra.Command {
	c := switchesListCommand()
	c.Use = "switches"
	c.Aliases = nil
	c.Short = "Show and change your applications' feature flags"
	c.Args = args(unknownCommand)
	c.Long = "Show and change your applications' feature flags. Endpoints receive the enabled flags in the Weir-Switches header."
	c.Example = "  weir switches\n  weir switches set new-checkout --share 10% --by ip"
	c.AddCommand(switchesListCommand(), switchesSetCommand(), switchesDeleteCommand())
	return c
}

func switchesListCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "list [DIMENSION=VALUE...]", Aliases: []string{"ls"}, Short: "List feature flags and whether they are on for a client",
		Example: "  weir switches list\n  weir switches list user_id=12345 route=everything",
		RunE: func(cmd *cobra.Command, pairs []string) error {
			caller := url.Values{}
			for _, pair := range pairs {
				name, value, ok := strings.Cut(pair, "=")
				if !ok {
					return usageError{fmt.Errorf("%q has no value: use DIMENSION=VALUE, such as tenant=acme", pair)}
				}
				caller.Set(name, value)
			}
			reply, err := send(cmd.Context(), &gw, api.Switches.List, api.ItemsQuery{Dimensions: caller})
			if err != nil {
				return err
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printSwitches(cmd, len(pairs) > 0, reply.Value...)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

func printSwitches(cmd *cobra.Command, forCaller bool, rows ...api.Switch) error {
	w := newTable(cmd.OutOrStdout(), "NAME", "STATE", "SHARE", "BY", "OFF ABOVE", "ROUTES", "SOURCE", "NOW")
	for _, r := range rows {
		now := switchLine(r.On, r.Why)
		if !forCaller && r.Setting == "on" && r.Share != "100%" { // on for some callers only
			now = r.Why
		}
		w.row(r.Name, r.Setting, cmp.Or(r.Share, ""), cmp.Or(r.By, "-"), r.OffAbove, cmp.Or(strings.Join(r.Routes, ","), "all"),
			r.Source, now)
	}
	return w.flush()
}

func switchesSetCommand() *cobra.Command {
	var gw apiFlags
	var share, by, offAbove string
	var routes []string
	c := &cobra.Command{
		Use: "set NAME [on|off]", Short: "Create or change a feature flag", Args: args(cobra.RangeArgs(1, 2)),
		Long: `Create or change a feature flag. Settings that you omit are unchanged. By default, a new flag is on for all clients.
The result overrides any flag with the same name in the configuration file.`,
		Example: `  weir switches set new-checkout --share 10% --by user_id --note "first users"
  weir switches set recommendations --off-above 0.8
  weir switches set new-checkout off`,
		RunE: func(cmd *cobra.Command, a []string) error {
			given := cmd.Flags().Changed
			if len(a) == 1 && share == "" && offAbove == "" && !given("by") && !given("routes") {
				return usageError{errors.New("nothing to set: add on, off, --share, --by, --off-above or --routes after the name")}
			}
			return setSwitch(cmd, &gw, a[0], func(s *api.SwitchKeys) {
				if share != "" {
					s.Share = share
				}
				if len(a) > 1 {
					s.Setting = strings.ToLower(a[1])
				}
				if given("by") {
					s.By = by
				}
				if offAbove != "" {
					s.OffAbove = offAbove
				}
				if given("routes") {
					s.Routes = routes
				}
			})
		},
	}
	gw.add(c)
	gw.addChange(c)
	c.Flags().StringVar(&share, "share", "", "percentage of clients to enable the feature flag for, such as 10%")
	c.Flags().StringVar(&by, "by", "", "the dimension that identifies a client")
	c.Flags().StringVar(&offAbove, "off-above", "", "gateway load at which the feature flag turns off, such as 0.8; 'never' ignores load")
	c.Flags().StringSliceVar(&routes, "routes", nil, `route names, separated by commas; "" means every route`)
	return c
}

// setSwitch reads, edits and writes a switch. It fails if another operator changes the switch meanwhile.
func setSwitch(cmd *cobra.Command, gw *apiFlags, name string, edit func(*api.SwitchKeys)) error {
	before, err := send(cmd.Context(), gw, api.Switches.Get, api.ItemQuery{Name: name})
	isNew := api.HasStatus(err, http.StatusNotFound)
	if err != nil && !isNew {
		return err
	}
	keys := before.Value.SwitchKeys
	keys.Name = name
	edit(&keys)
	var text api.ItemText
	text.Body, _ = json.Marshal(keys) // strings and decoded JSON cannot fail
	var after api.Switch
	if isNew {
		after, err = call(cmd.Context(), gw, api.Switches.Create, text)
	} else {
		after, err = call(cmd.Context(), gw, api.Switches.Put, api.ItemUpdate{ItemPath: unchangedSince(before, name), ItemText: text})
	}
	if err != nil {
		return withoutPositions(err)
	}
	if isNew { // or a misspelled name would look like success
		fmt.Fprintf(cmd.OutOrStdout(), "created feature flag %s\n", name)
	}
	return printSwitches(cmd, false, after)
}

// withoutPositions removes line and column from the faults of a body that the user never saw.
func withoutPositions(err error) error {
	var faults config.Faults
	if !errors.As(err, &faults) {
		return err
	}
	var all []error
	for _, f := range faults {
		all = append(all, errors.New(f.Message))
	}
	return errors.Join(all...)
}

func switchesDeleteCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "delete NAME", Aliases: []string{"rm"}, Short: "Delete a feature flag set through the API", Args: args(cobra.ExactArgs(1)),
		Long: "Delete a feature flag set through the API. If the configuration file " +
			"defines a flag with the same name, that definition applies again.",
		Example: `  weir switches delete new-checkout --note "the old checkout is gone"`,
		RunE: func(cmd *cobra.Command, a []string) error {
			_, err := call(cmd.Context(), &gw, api.Switches.Delete, api.ItemPath{Name: a[0]})
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "deleted", a[0])
			}
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

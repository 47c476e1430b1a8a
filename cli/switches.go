package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"weir/config"
)

const switchesPath = "/api/v1/switches"

// switchSettings are the keys of a switch that the API accepts.
type switchSettings struct {
	Name     string   `json:"name"`
	State    string   `json:"state,omitempty"`
	Share    string   `json:"share,omitempty"`
	By       string   `json:"by,omitempty"`
	OffAbove any      `json:"off_above,omitempty"` // a number or text
	Routes   []string `json:"routes,omitempty"`
}

// switchRow is a switch as the API shows it.
type switchRow struct {
	switchSettings
	Source, Why string
	On          bool
	Durable     *bool
}

func switchesCommand() *cobra.Command {
	c := switchesListCommand()
	c.Use, c.Aliases, c.Short, c.Args = "switches", nil, "Show and change your applications' feature toggles", args(unknownCommand)
	c.Long = "Show and change your applications' feature toggles. Endpoints get those that are on in the Weir-Switches header."
	c.Example = "  weir switches\n  weir switches set new-checkout --share 10% --by ip"
	c.AddCommand(switchesListCommand(), switchesSetCommand(), switchesDeleteCommand())
	return c
}

func switchesListCommand() *cobra.Command {
	var api apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "list [DIMENSION=VALUE...]", Aliases: []string{"ls"}, Short: "List the switches, and whether they are on for a caller",
		Example: "  weir switches list\n  weir switches list tenant=acme route=shop",
		RunE: func(cmd *cobra.Command, pairs []string) error {
			caller := url.Values{}
			for _, pair := range pairs {
				name, value, ok := strings.Cut(pair, "=")
				if !ok {
					return usageError{fmt.Errorf("%q has no value: write DIMENSION=VALUE, such as tenant=acme", pair)}
				}
				caller.Set(name, value)
			}
			var all json.RawMessage
			var rows []switchRow
			target := url.URL{Path: switchesPath, RawQuery: caller.Encode()}
			if err := api.call(cmd.Context(), http.MethodGet, target.String(), nil, &all, &rows); err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), all)
			}
			return printSwitches(cmd, len(pairs) > 0, rows...)
		},
	}
	api.add(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func printSwitches(cmd *cobra.Command, forCaller bool, rows ...switchRow) error {
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tSTATE\tSHARE\tBY\tOFF ABOVE\tROUTES\tSOURCE\tNOW")
	for _, r := range rows {
		now := switchLine(r.On, r.Why)
		if !forCaller && r.State == "on" && r.Share != "100%" { // on for some callers only
			now = r.Why
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%v\t%s\t%s\t%s\n", r.Name, r.State, r.Share, cmp.Or(r.By, "-"), r.OffAbove,
			cmp.Or(strings.Join(r.Routes, ","), "all"), r.Source, now)
	}
	return w.Flush()
}

func switchesSetCommand() *cobra.Command {
	var api apiFlags
	var share, by, offAbove string
	var routes []string
	c := &cobra.Command{
		Use: "set NAME [on|off]", Short: "Create or change a switch", Args: args(cobra.RangeArgs(1, 2)),
		Long: `Create or change a switch. Settings that you leave out keep their values; a new switch is on for every caller.
The result overrides a switch of that name in the configuration file.`,
		Example: `  weir switches set new-checkout --share 10% --by tenant --note "first customers"
  weir switches set recommendations --off-above 0.8
  weir switches set new-checkout off`,
		RunE: func(cmd *cobra.Command, a []string) error {
			given := cmd.Flags().Changed
			if len(a) == 1 && share == "" && offAbove == "" && !given("by") && !given("routes") {
				return usageError{errors.New("nothing to set: add on, off, --share, --by, --off-above or --routes after the name")}
			}
			return setSwitch(cmd, &api, a[0], func(s *switchSettings) {
				s.Share = cmp.Or(share, s.Share)
				if len(a) > 1 {
					s.State = strings.ToLower(a[1])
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
	api.add(c)
	api.addNote(c)
	c.Flags().StringVar(&share, "share", "", "share of callers that have it on, such as 10%")
	c.Flags().StringVar(&by, "by", "", "the dimension that identifies a caller")
	c.Flags().StringVar(&offAbove, "off-above", "", "load at which it turns off, such as 0.8, or never")
	c.Flags().StringSliceVar(&routes, "routes", nil, `route names, separated by commas; "" means every route`)
	return c
}

// setSwitch reads, edits and writes a switch. It fails if another operator changes the switch meanwhile.
func setSwitch(cmd *cobra.Command, api *apiFlags, name string, edit func(*switchSettings)) error {
	s, method, path, header := switchSettings{Name: name}, http.MethodPut, switchesPath+"/"+url.PathEscape(name), http.Header{}
	a, err := api.send(cmd.Context(), http.MethodGet, path, nil, nil)
	switch {
	case err != nil:
	case a.status == http.StatusNotFound:
		method, path = http.MethodPost, switchesPath
	case a.status >= 300:
		err = a.problem()
	default:
		header["If-Match"], err = a.header.Values("ETag"), a.decode(&s)
	}
	if err != nil {
		return err
	}
	edit(&s)
	body, _ := json.Marshal(s) // strings and decoded JSON cannot fail
	if a, err = api.send(cmd.Context(), method, path, body, header); err != nil {
		return err
	} else if a.status >= 300 {
		return withoutPositions(a.problem())
	}
	var row switchRow
	if err := a.decode(&row); err != nil {
		return err
	}
	if row.Durable != nil && !*row.Durable {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: this gateway cannot store changes, so a restart loses this one: see weir control status")
	}
	if method == http.MethodPost { // or a misspelled name would look like success
		fmt.Fprintf(cmd.OutOrStdout(), "created a new switch, %s\n", name)
	}
	return printSwitches(cmd, false, row)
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
	var api apiFlags
	c := &cobra.Command{
		Use: "delete NAME", Aliases: []string{"rm"}, Short: "Delete a switch set through the API", Args: args(cobra.ExactArgs(1)),
		Long:    "Delete a switch set through the API. If the configuration file has a switch of that name, that one applies again.",
		Example: `  weir switches delete new-checkout --note "the old checkout is gone"`,
		RunE: func(cmd *cobra.Command, a []string) error {
			err := api.call(cmd.Context(), http.MethodDelete, switchesPath+"/"+url.PathEscape(a[0]), nil)
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "deleted", a[0])
			}
			return err
		},
	}
	api.add(c)
	api.addNote(c)
	return c
}

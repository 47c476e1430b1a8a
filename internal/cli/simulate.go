package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/config"
	"weir/internal/monitor/simulate"
)

// replayFlags are what simulate and suggest share.
type replayFlags struct {
	simulate.Input
	files      []string
	zone, html string
	json       bool
	top        int
}

func (f *replayFlags) addTo(c *cobra.Command) {
	flags := c.Flags()
	flags.StringArrayVar(&f.Logs, "log", nil, "access log: a file, directory or pattern, or - for standard input; repeatable")
	flags.StringVar(&f.Options.Format, "format", "", "log format name, or an nginx log_format or Apache LogFormat line (default: auto-detect)")
	flags.StringToStringVar(&f.Options.Map, "map", nil, "map fields and dimensions to log columns, such as time=ts,ip=addr,api_key=key")
	flags.StringVar(&f.zone, "timezone", "UTC", "time zone for the report, and for log timestamps without one")
	flags.StringSliceVar(&f.By, "by", nil, "dimensions that identify a client")
	flags.StringP("config", "c", "", "configuration file that provides dimensions, routes and other policies")
	jsonFlag(c, &f.json)
	flags.StringVar(&f.html, "html", "", "also write the report to this HTML file")
	flags.IntVar(&f.top, "top", 10, "number of clients to list in the text report")
}

// read reads the policies and the logs. Arguments are more logs, so that the shell may expand a pattern after --log.
func (f *replayFlags) read(cmd *cobra.Command, logs []string, more ...config.Source) (_ *simulate.Log, err error) {
	if c := cmd.Flag("config"); c.Changed {
		f.files = slices.Insert(f.files, 0, c.Value.String())
	}
	switch f.Logs = append(f.Logs, logs...); {
	case len(f.Logs) == 0:
		return nil, errors.New("specify an access log with --log FILE, or --log - for standard input")
	case len(f.files)+len(more) == 0:
		return nil, errors.New("specify the limits to simulate with --policy FILE, or run weir suggest to get a recommendation")
	case slices.Contains(f.Logs, "-") && slices.Contains(f.files, "-"):
		return nil, errors.New("cannot read both the log and the policy from standard input")
	}
	if f.Options.Stdin = cmd.InOrStdin(); cmd.Flags().Changed("timezone") {
		if f.Options.Location, err = time.LoadLocation(f.zone); err != nil {
			return nil, fmt.Errorf("--timezone: %q is not a valid time zone: use a name such as Europe/Berlin", f.zone)
		}
	}
	sources, failed := readPolicies(f.files, cmd.InOrStdin(), maxStdin)
	if len(failed) > 0 {
		return nil, errors.Join(failed...)
	}
	for _, s := range sources {
		f.Policies = append(f.Policies, config.Source{Name: s.file, Text: s.text})
	}
	f.Policies = append(f.Policies, more...)
	return simulate.Read(f.Input)
}

// replayResult is a report or a suggestion.
type replayResult interface {
	Text(top int) string
	WriteHTML(io.Writer) error
}

func (f *replayFlags) print(out io.Writer, r replayResult) (err error) {
	if f.html == "-" {
		return r.WriteHTML(out)
	}
	if f.json {
		err = writeJSON(out, r)
	} else {
		_, err = io.WriteString(out, r.Text(f.top))
	}
	if err != nil || f.html == "" {
		return err
	}
	var page bytes.Buffer
	if err := r.WriteHTML(&page); err != nil {
		return err
	}
	return os.WriteFile(f.html, page.Bytes(), 0o666)
}

// noResult gives an error its exit code. That is never 1, which means that a bound was broken.
func noResult(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, simulate.ErrUnread):
		return exitError{err, exitUnread}
	}
	return exitError{err, exitUsage}
}

func simulateCommand() *cobra.Command {
	var f replayFlags
	var conditions []string
	c := &cobra.Command{
		Use: "simulate --log FILE... --policy FILE", Short: "Show which requests in an access log your limits would have refused",
		Long: `Replay access logs through the gateway's limiter. No running gateway is required.

Exit codes: 0 success; 1 a --fail-if condition is true; 2 invalid log or policy; 3 less than 95% of the lines could be parsed.`,
		Example: `  weir simulate --log 'access.log*' --policy new.yaml
  weir simulate --log access.log --policy config.yaml --html report.html --fail-if 'good_clients > 0'`,
		RunE: func(cmd *cobra.Command, logs []string) (err error) {
			bounds := make([]simulate.Bound, len(conditions))
			for i, text := range conditions {
				if bounds[i], err = simulate.ParseBound(text); err != nil {
					return usageError{fmt.Errorf("--fail-if: %w", err)}
				}
			}
			log, err := f.read(cmd, logs)
			if err != nil {
				return noResult(err)
			}
			report, err := log.Simulate()
			if err == nil {
				err = f.print(cmd.OutOrStdout(), report)
			}
			if err != nil {
				return noResult(err)
			}
			if !f.json && f.html != "-" && report.GoodClients > 0 {
				fmt.Fprintln(cmd.OutOrStdout(), "next       run weir suggest on the same logs to find a limit that would not have affected good clients")
			}
			for _, b := range bounds {
				err = errors.Join(err, b.Check(report))
			}
			return err
		},
	}
	f.addTo(c)
	c.Flags().StringArrayVar(&f.files, "policy", nil, "file with a policy, a list of policies or a full configuration, or a directory of such files; repeatable")
	c.Flags().StringSliceVar(&f.Only, "only", nil, "simulate only these policies and their ancestors")
	c.Flags().StringArrayVar(&conditions, "fail-if", nil, "exit with 1 if this condition is true, such as 'refused > 0.1%'; repeatable")
	return c
}

func suggestCommand() *cobra.Command {
	var f replayFlags
	var share float64
	c := &cobra.Command{
		Use: "suggest --log FILE...", Short: "Suggest a limit that would not have affected the well-behaved clients in an access log",
		Example: `  weir suggest --log 'access.log*'
  weir suggest --log access.log --by customer --share 1`,
		RunE: func(cmd *cobra.Command, logs []string) error {
			if !(share > 0 && share <= 1) {
				return usageError{errors.New("--share must be above 0 and at most 1, such as 0.99")}
			}
			if len(f.By) == 0 {
				f.By = []string{"ip"}
			}
			f.Only = []string{"suggested"}
			text, _ := json.Marshal(map[string]any{"name": f.Only[0], "dimensions": f.By, "limit": 1})
			log, err := f.read(cmd, logs, config.Source{Name: "--by " + strings.Join(f.By, ","), Text: text})
			if err != nil {
				return noResult(err)
			}
			s, err := log.Suggest(share)
			if err == nil {
				err = f.print(cmd.OutOrStdout(), s)
			}
			return noResult(err)
		},
	}
	f.addTo(c)
	c.Flags().Float64Var(&share, "share", 0.99, "fraction of well-behaved clients that must never hit the limit")
	return c
}

package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"weir/app"
	"weir/config"
	"weir/gateway/explain"
	"weir/gateway/policy"
	"weir/gateway/pool"
)

// printExplanation writes an explanation for people.
func printExplanation(out io.Writer, e *explain.Explanation) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "request\t%s %s%s from %s\n", e.Method, e.Host, e.Path, e.Client)
	for _, r := range e.Considered {
		why := "matches"
		if !r.Matched {
			why = "no: " + r.Why
		}
		fmt.Fprintf(w, "route\t%s: %s\n", r.Route, why)
	}
	for _, name := range slices.Sorted(maps.Keys(e.Dimensions)) {
		fmt.Fprintf(w, "dimension\t%s = %s\n", name, e.Dimensions[name])
	}
	if e.Priority != "" && e.Priority != "normal" {
		fmt.Fprintf(w, "priority\t%s\n", e.Priority)
	}
	for i := range e.Policies {
		fmt.Fprintf(w, "policy\t%s\n", policyLine(&e.Policies[i]))
	}
	for _, name := range slices.Sorted(maps.Keys(e.Switches)) {
		fmt.Fprintf(w, "switch\t%s: %s\n", name, switchLine(e.Switches[name].On, e.Switches[name].Why))
	}
	for _, p := range e.Pools {
		panics := ""
		if p.Panic {
			panics = ", panic: all are used"
		}
		fmt.Fprintf(w, "pool\t%s (%.0f%%): %d of %d endpoints healthy%s; %d of %d seats in use, %d waiting; %d of %d tunnels\n", p.Pool, 100*p.Share, p.Healthy, len(p.Endpoints), panics, p.InUse, p.Seats, p.Waiting, p.Tunnels, p.MaxTunnels)
		if line := queueLine(&p.Queue); line != "" {
			fmt.Fprintf(w, "queue\t%s\n", line)
		}
		if c := p.Call; c != nil {
			fmt.Fprintf(w, "grpc\tdeadline %s; retries %s; failures %s\n", c.Deadline, c.Retries, c.Failures)
		}
		for _, ep := range p.Endpoints {
			fmt.Fprintf(w, "endpoint\t%s: %s, breaker %s, %d in flight, %d tunnels\n", ep.Endpoint, ep.State, ep.Breaker, ep.InFlight, ep.Tunnels)
		}
	}
	if st := e.Stream; st != nil {
		fmt.Fprintf(w, "stream\tseat %s; idle timeout %s; longest life %s\n", st.Seat, st.Idle, st.Lifetime)
	}
	if e.Cache != "" {
		fmt.Fprintf(w, "cache\t%s\n", e.Cache)
	}
	for _, c := range e.Changes {
		fmt.Fprintf(w, "changes\t%s\n", c)
	}
	if e.Answer != "" {
		fmt.Fprintf(w, "answer\t%s\n", e.Answer)
	}
	if e.Upstream != "" {
		fmt.Fprintf(w, "upstream\t%s\n", e.Upstream)
	}
	if e.Refusal != "" {
		fmt.Fprintf(w, "grpc\trefusals %s\n", e.Refusal)
	}
	if e.Status != 0 {
		fmt.Fprintf(w, "verdict\t%s: %d, %s\n", e.Verdict, e.Status, e.Detail)
	} else {
		fmt.Fprintf(w, "verdict\t%s\n", e.Verdict)
	}
	return w.Flush()
}

// switchLine says whether a switch is on, and why.
func switchLine(on bool, why string) string {
	if on {
		return "on, " + why
	}
	return "off, " + why
}

// queueLine says what would become of a request before a pool; nothing if it would be served at once.
func queueLine(q *pool.ExplainedQueue) string {
	line := ""
	switch {
	case q.Refused != "":
		line = fmt.Sprintf("would be refused: %s, %d ahead in the queue", q.Refused, q.Before)
	case !q.AtOnce && q.WaitMS < 0:
		line = fmt.Sprintf("would wait: %d ahead in the queue", q.Before)
	case !q.AtOnce:
		line = fmt.Sprintf("would wait about %.0f ms: %d ahead in the queue", q.WaitMS, q.Before)
	}
	if q.Shed > 0 {
		if line != "" {
			line += "; "
		}
		line += fmt.Sprintf("%.0f%% of its priority are shed", 100*q.Shed)
	}
	return line
}

// policyLine says what a policy means for a request.
func policyLine(p *policy.Explained) string {
	if !p.Applies {
		return fmt.Sprintf("%s: does not apply: %s", p.Policy, p.Why)
	}
	of := fmt.Sprintf("%d per %s", p.Limit, p.Window)
	if p.Window == "" {
		of = fmt.Sprintf("%d at once", p.Limit)
	}
	if p.Override != "" {
		of += ", as " + p.Override
	}
	if p.Cost != 1 {
		of += fmt.Sprintf("; costs %d", p.Cost)
	}
	how := p.Mode
	if p.Action != "reject" {
		how += ", " + p.Action
	}
	switch {
	case p.Allowed && p.WaitMS > 0:
		return fmt.Sprintf("%s (%s): allows after %d ms, %d of %d left (%s)", p.Policy, how, p.WaitMS, p.Remaining, p.Burst, of)
	case p.Allowed:
		return fmt.Sprintf("%s (%s): allows, %d of %d left (%s)", p.Policy, how, p.Remaining, p.Burst, of)
	case p.RetryAfterMS == -1:
		return fmt.Sprintf("%s (%s): refuses until other requests finish (%s)", p.Policy, how, of)
	case p.RetryAfterMS == -2:
		return fmt.Sprintf("%s (%s): refuses, the cost exceeds the burst (%s)", p.Policy, how, of)
	}
	return fmt.Sprintf("%s (%s): refuses, next in %d ms (%s)", p.Policy, how, p.RetryAfterMS, of)
}

func explainCommand() *cobra.Command {
	var remote string
	var headers []string
	var asJSON bool
	var api apiFlags
	c := &cobra.Command{
		Use: "explain METHOD URL", Short: "Show what would happen to a request", Args: args(cobra.ExactArgs(2)),
		Long: `Show what would happen to a request: its route, dimensions, policies and pools. Nothing is sent or charged.
Use -c for a file, or --admin for a running gateway. Listener settings such as redirect_https and size limits are not checked.`,
		Example: `  weir explain -c config.yaml GET http://localhost:8000/limited/a -H 'X-Api-Key: demo'
  weir explain --admin http://127.0.0.1:8080 GET http://localhost:8000/limited/a`,
		RunE: func(cmd *cobra.Command, a []string) error {
			header, err := parseHeaders(headers)
			if err != nil {
				return err
			}
			var e *explain.Explanation
			if cmd.Flags().Changed("admin") && cmd.Flags().Changed("config") {
				return usageError{errors.New("explain: -c reads a file and --admin asks a running gateway: give one of them")}
			}
			if cmd.Flags().Changed("admin") {
				if flag := config.ChangedFlag(cmd.Flags()); flag != "" {
					return usageError{fmt.Errorf("explain: %s overrides a file and --admin asks a running gateway: give one of them", flag)}
				}
				e = new(explain.Explanation)
				err = api.call(cmd.Context(), http.MethodPost, "/api/v1/explain", map[string]any{"method": a[0], "url": a[1], "headers": header, "remote": remote}, e)
			} else {
				var conf *config.Config
				if conf, _, err = loadConfig(cmd); err == nil {
					e, err = app.Explain(conf, explain.Question{Method: a[0], URL: a[1], Header: header, Remote: remote})
				}
			}
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), e)
			}
			return printExplanation(cmd.OutOrStdout(), e)
		},
	}
	configFlag(c)
	api.add(c)
	c.Flags().StringArrayVarP(&headers, "header", "H", nil, "header field, as curl takes it")
	c.Flags().StringVar(&remote, "remote", "", "address of the client (default 127.0.0.1)")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func parseHeaders(lines []string) (http.Header, error) {
	h := http.Header{}
	for _, l := range lines {
		name, value, ok := strings.Cut(l, ":")
		if !ok || strings.TrimSpace(name) == "" {
			return nil, usageError{fmt.Errorf("header %q: write 'Name: value'", l)}
		}
		h.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	return h, nil
}

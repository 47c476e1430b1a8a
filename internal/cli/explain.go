package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/gateway/explain"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/app"
	"weir/internal/config"
)

// printExplanation writes an explanation for people.
func printExplanation(out io.Writer, e *explain.Explanation) error {
	w := newTable(out)
	w.row("request", fmt.Sprintf("%s %s%s from %s", e.Method, e.Host, e.Path, e.Client))
	for _, name := range e.HTTP3 {
		w.row("protocol", fmt.Sprintf("listener %s also serves HTTP/3 and advertises it in Alt-Svc", name))
	}
	for _, r := range e.Considered {
		why := "matches"
		if !r.Matched {
			why = "no: " + r.Why
		}
		w.row("route", fmt.Sprintf("%s: %s", r.Route, why))
	}
	if e.DefinedIn != "" {
		w.row("file", e.DefinedIn)
	}
	for _, shared := range e.Uses {
		w.row("uses", shared.Name+": "+strings.Join(shared.Keys, ", "))
	}
	if c := e.Caller; c != nil {
		if c.Proof != "" || !c.FromProxy {
			w.row("auth", fmt.Sprintf("%s; the route accepts %s", cmp.Or(c.Proof, "no valid credential"), strings.Join(c.Accepted, ", ")))
		}
		if c.FromProxy {
			w.row("customer", callerLine(c.Customer, c.Plan, c.KeyID)+"; named by a trusted proxy")
		} else if c.Customer != "" {
			w.row("customer", callerLine(c.Customer, c.Plan, c.KeyID))
		}
		if c.Note != "" {
			w.row("note", c.Note)
		}
	}
	for _, name := range e.DeniedBy {
		w.row("listener", name+" would reject this client address; this affects only requests sent to "+name)
	}
	if e.Block != nil {
		w.row("block", blockLine(e.Block))
	}
	for _, name := range slices.Sorted(maps.Keys(e.Dimensions)) {
		w.row("dimension", fmt.Sprintf("%s = %s", name, e.Dimensions[name]))
	}
	if e.Inherits != nil {
		w.row("inherits", inheritanceLine(e.Inherits))
	}
	if e.Priority != "" && (e.Priority != "normal" || e.Inherits != nil) {
		w.row("priority", e.Priority)
	}
	if e.Target > 0 {
		w.row("target", "a response within "+readableMS(e.Target))
	}
	for i := range e.Policies {
		w.row("policy", policyLine(&e.Policies[i]))
	}
	for _, name := range slices.Sorted(maps.Keys(e.Switches)) {
		w.row("switch", fmt.Sprintf("%s: %s", name, switchLine(e.Switches[name].On, e.Switches[name].Why)))
	}
	for _, p := range e.Pools {
		panics := ""
		if p.Panic {
			panics = ", panic mode: using all endpoints"
		}
		w.row("pool",
			fmt.Sprintf("%s (%.0f%%): %d of %d endpoints healthy%s; %s; %d of %d tunnels",
				p.Pool, 100*p.Share, healthyEndpoints(&p), len(p.Endpoints), panics, permitsInUse(&p), p.Tunnels, p.MaxTunnels))
		if p.Pause != nil {
			w.row("pause", pauseLine(p.Pause))
		}
		explainSharing(w, &p)
		if line := queueLine(&p.Queue); line != "" {
			w.row("queue", line)
		}
		if c := p.Call; c != nil {
			w.row("grpc", fmt.Sprintf("deadline %s; retries %s; failures %s", c.Deadline, c.Retries, c.Failures))
		}
		for _, ep := range p.Endpoints {
			w.row("endpoint",
				fmt.Sprintf("%s: %s, breaker %s, %d in flight, %d tunnels", ep.Endpoint, cmp.Or(ep.Verdict, ep.State), ep.Breaker, ep.InFlight,
					ep.Tunnels))
		}
	}
	if st := e.Stream; st != nil {
		w.row("stream", fmt.Sprintf("permit %s; idle timeout %s; maximum lifetime %s",
			st.Seat, readableDuration(st.Idle), readableDuration(st.Lifetime)))
	}
	if e.Bandwidth != nil {
		w.row("bandwidth", describeBandwidth(e))
	}
	if e.Cache != "" {
		w.row("cache", e.Cache)
	}
	for _, c := range e.Changes {
		w.row("changes", c)
	}
	if e.Answer != "" {
		w.row("answer", e.Answer)
	}
	if e.Upstream != "" {
		w.row("upstream", e.Upstream)
	}
	if e.Refusal != "" {
		w.row("grpc", fmt.Sprintf("refusals %s", e.Refusal))
	}
	if e.Status != 0 {
		w.row("verdict", fmt.Sprintf("%s: %d, %s", e.Verdict, e.Status, e.Detail))
	} else {
		w.row("verdict", e.Verdict)
	}
	return w.flush()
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
		line = fmt.Sprintf("would wait about %s: %d ahead in the queue", readableMS(q.WaitMS), q.Before)
	}
	if q.Shed > 0 {
		if line != "" {
			line += "; "
		}
		line += fmt.Sprintf("%.0f%% of requests at this priority are shed", 100*q.Shed)
	}
	return line
}

// pauseLine describes a pool's pause.
func pauseLine(p *pool.PauseView) string {
	return fmt.Sprintf("a server responded with 429; %s left, %d waiting", readableMS(p.LeftMS), p.Waiting)
}

// policyLine says what a policy means for a request.
func policyLine(p *policy.Explained) string {
	if !p.Applies {
		return fmt.Sprintf("%s: does not apply: %s", p.Policy, p.Why)
	}
	of := fmt.Sprintf("%d per %s", p.Limit, p.Window)
	switch p.Window {
	case "never":
		of = fmt.Sprintf("%d in total", p.Limit)
	case "":
		of = fmt.Sprintf("%d at once", p.Limit)
	}
	if p.Distinct != "" {
		of = strings.Replace(of, " ", " different values of "+p.Distinct+" ", 1)
	}
	if p.Limit == policy.Unlimited {
		of = "unlimited"
	}
	if p.LimitFrom != "" {
		of += ", set by the " + p.LimitFrom
	}
	if p.Override != "" {
		of += ", because " + p.Override
	}
	if len(p.ByAddress) > 0 {
		of += "; counted by address, because the request has no " + strings.Join(p.ByAddress, " or ")
	}
	if p.Counted {
		of += "; this value is already counted"
	} else if p.Cost != 1 {
		of += fmt.Sprintf("; costs %d", p.Cost)
	}
	if p.ChargeRetries {
		of += "; retries are charged too"
	}
	if p.Order != "" && (p.WaitMS > 0 || !p.Allowed) {
		of += "; this assumes arrival order, but the queue is " + p.Order
	}
	how := p.Mode
	if p.Action != "reject" {
		how += ", " + p.Action
	}
	switch {
	case p.Limit == policy.Unlimited:
		return fmt.Sprintf("%s (%s): allows (%s)", p.Policy, how, of)
	case p.Penalized:
		return fmt.Sprintf("%s (%s): the key is under a penalty, and can retry in %s (%s)", p.Policy, how, readableMS(p.RetryAfterMS), of)
	case p.Limit == 0 && !p.Allowed:
		return fmt.Sprintf("%s (%s): always refuses (%s)", p.Policy, how, of)
	case p.Allowed && p.WaitMS > 0:
		return fmt.Sprintf("%s (%s): allows after %s, %d of %d left (%s)", p.Policy, how, readableMS(p.WaitMS), p.Remaining, p.Burst, of)
	case p.Allowed:
		return fmt.Sprintf("%s (%s): allows, %d of %d left (%s)", p.Policy, how, p.Remaining, p.Burst, of)
	case p.RetryAfterMS == -1:
		return fmt.Sprintf("%s (%s): refuses until other requests finish (%s)", p.Policy, how, of)
	case p.RetryAfterMS == -2 && p.Window == "never":
		return fmt.Sprintf("%s (%s): refuses, %d left; this quota never renews (%s)", p.Policy, how, p.Remaining, of)
	case p.RetryAfterMS == -2:
		return fmt.Sprintf("%s (%s): refuses, the cost exceeds the burst (%s)", p.Policy, how, of)
	}
	return fmt.Sprintf("%s (%s): refuses, retry in %s (%s)", p.Policy, how, readableMS(p.RetryAfterMS), of)
}

func explainCommand() *cobra.Command {
	var listener, remote, customer, apiKey, data string
	var headers []string
	var asJSON bool
	var gw apiFlags
	c := &cobra.Command{
		Use: "explain METHOD URL", Short: "Show what would happen to a request", Args: args(cobra.ExactArgs(2)),
		Long: `Show what would happen to a request: its route, dimensions, policies and pools. Nothing is sent or charged.
Use -c for a file, or --admin for a running gateway. $WEIR_ADMIN acts as --admin, unless you give a file or an override flag.
Listener settings such as redirect_https and size limits are not checked.`,
		Example: `  weir explain -c config.yaml GET http://localhost:8000/orders
  weir explain --admin http://127.0.0.1:8080 GET http://localhost:8000/orders -H "X-Api-Key: abc123"`,
		RunE: func(cmd *cobra.Command, a []string) error {
			header, err := parseHeaders(headers)
			if err != nil {
				return err
			}
			if apiKey, err = readAPIKey(cmd, apiKey); err != nil {
				return err
			}
			body, err := readData(cmd, data)
			if err != nil {
				return err
			}
			var e *explain.Explanation
			if cmd.Flags().Changed("admin") && cmd.Flags().Changed("config") {
				return usageError{errors.New("explain: use either -c (a configuration file) or --admin (a running gateway), not both")}
			}
			if asksGateway(cmd) {
				if flag := config.ChangedFlag(cmd.Flags()); flag != "" {
					return usageError{fmt.Errorf("explain: %s overrides the configuration file, so it can't be used with --admin, which queries a running gateway", flag)}
				}
				request := api.ExplainRequest{Method: a[0], URL: a[1], Headers: headerValues(header), Remote: remote}
				request.Listener = listener
				request.Body = string(body)
				request.Customer, request.APIKey = customer, apiKey
				e, err = call(cmd.Context(), &gw, api.Explain, api.ExplainCall{Body: request})
			} else {
				var conf *config.Config
				if conf, _, err = loadConfig(cmd); err == nil {
					q := explain.Question{Method: a[0], URL: a[1], Header: header, Remote: remote, Customer: customer, APIKey: apiKey}
					q.Listener = listener
					q.Body = body
					e, err = app.Explain(conf, q)
				}
			}
			if err != nil {
				return err
			}
			if !asksGateway(cmd) && e.Caller != nil && e.Caller.Proof == "key" {
				e.Caller.Note = cmp.Or(e.Caller.Note, "revocations in the control store were not checked: use --admin to check them")
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), e)
			}
			return printExplanation(cmd.OutOrStdout(), e)
		},
	}
	configFlag(c)
	gw.add(c)
	c.Flags().StringArrayVarP(&headers, "header", "H", nil, "request header as 'Name: value'; repeatable")
	c.Flags().StringVarP(&data, "data", "d", "", "request body, as JSON or a form; use @FILE to read a file or @- for standard input")
	c.Flags().StringVar(&listener, "listener", "", "listener that receives the request (default: the one on the URL's port, otherwise the first)")
	c.Flags().StringVar(&remote, "remote", "", "client IP address (default 127.0.0.1)")
	c.Flags().StringVar(&customer, "customer", "", "treat the request as coming from this customer, regardless of its "+
		"credentials; with -c, the customer must be in the configuration file")
	c.Flags().StringVar(&apiKey, "api-key", "", "treat the request as if it carried this API key (- for standard input)")
	c.MarkFlagsMutuallyExclusive("customer", "api-key")
	jsonFlag(c, &asJSON)
	return c
}

// readData returns the body that --data stands for. It reads one byte more than any route takes.
func readData(cmd *cobra.Command, data string) ([]byte, error) {
	name, isFile := strings.CutPrefix(data, "@")
	if !isFile {
		return []byte(data), nil
	}
	from := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, fmt.Errorf("--data: %w", err)
		}
		defer file.Close()
		from = file
	}
	return io.ReadAll(io.LimitReader(from, config.MaxJSON+1))
}

func parseHeaders(lines []string) (http.Header, error) {
	h := http.Header{}
	for _, l := range lines {
		name, value, ok := strings.Cut(l, ":")
		if !ok || strings.TrimSpace(name) == "" {
			return nil, usageError{fmt.Errorf("header %q: use 'Name: value'", l)}
		}
		h.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	return h, nil
}

func headerValues(header http.Header) map[string]api.Values {
	values := map[string]api.Values{}
	for name, list := range header {
		values[name] = list
	}
	return values
}

// describeBandwidth names a request's shaping rule, its override and its rates.
func describeBandwidth(e *explain.Explanation) string {
	b := e.Bandwidth
	var rates []string
	for i, rate := range []int64{b.Download, b.Upload, b.Guarantee} {
		if rate > 0 {
			rates = append(rates, fmt.Sprintf("%s %v/s", []string{"download", "upload", "guarantee"}[i], config.Size(rate)))
		}
	}
	if b.Weight > 0 {
		rates = append(rates, fmt.Sprint("weight ", b.Weight))
	}
	text := b.Rule + ": " + cmp.Or(strings.Join(rates, ", "), "no limit")
	if b.Override != "" {
		text += fmt.Sprintf(" (%s, because %s)", b.Override, b.When)
	}
	return text
}

// inheritanceLine says what a request inherits under service_calls.
func inheritanceLine(e *pool.ExplainedInheritance) string {
	switch e.Member {
	case "inherited":
	case "client":
		return "nothing: service_calls does not list this listener, so weir adds a new member to the baggage header"
	default:
		return "nothing: the weir member of the baggage header is " + e.Member
	}
	line := "priority " + e.Priority
	if e.Weight > 0 {
		line += fmt.Sprintf(", tenant %s, weight %d", cmp.Or(e.Tenant, "(none)"), e.Weight)
	}
	if e.Impatient {
		line += "; its clients are giving up, so an automatic wait is short"
	}
	return line
}

package simulate

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/monitor/simulate/accesslog"
	"weir/internal/telemetry"
	"weir/limiter"
)

// compile reads the policies, and compiles them and the routes as a gateway would.
func (rd *reader) compile(in Input) (err error) {
	implied := []config.Dimension{{Name: "user", From: "header:" + userHeader}, {Name: "user_agent", From: "header:user-agent"}, {Name: "referer", From: "header:referer"}}
	for _, name := range append(slices.Sorted(maps.Keys(in.Options.Map)), in.By...) {
		if !slices.Contains([]field{accesslog.Time, accesslog.Status, accesslog.Duration, "request", "bytes"}, field(name)) {
			implied = append(implied, config.Dimension{Name: name})
		}
	}
	if rd.conf, err = config.ParseLimits(in.Policies, implied); err != nil {
		return err
	}
	if err = rd.choosePolicies(in.Only); err != nil {
		return err
	}
	if err = checkSize(rd.conf); err != nil {
		return err
	}
	rd.conf.Node.LimiterMemory = bucketBytes
	if rd.rules, err = request.NewRules(rd.conf, limiter.Hasher{}, new(telemetry.Counter)); err != nil {
		return err
	}
	if rd.planner, err = policy.NewPlanner(rd.conf, rd.rules); err != nil {
		return err
	}
	if rd.readsPlans() {
		rd.planner.AddPlans()
	}
	if rd.Limits = rd.planner.Limits; len(rd.Limits) == 0 {
		return errors.New("there are no policies to simulate, or all are turned off; add one such as {name: per-client, dimensions: [ip], limit: 60, window: 1m}")
	}
	rd.unseen = map[int]bool{}
	for _, l := range rd.Limits {
		for _, name := range neededBy(&l) {
			rd.unseen[rd.rules.Index(name)] = true
		}
	}
	rules := make([]route.Rule, len(rd.conf.Routes))
	for i := range rules {
		if rules[i], _, err = rd.rules.CompileMatch(&rd.conf.Routes[i].Match); err != nil {
			return err
		}
	}
	if rd.table, err = route.Compile(rules); err != nil {
		return err
	}
	rd.noteListeners()
	return rd.chooseClients(in.By)
}

// noteListeners prepares chooseListener, if some route is limited to listeners.
func (rd *reader) noteListeners() {
	if !slices.ContainsFunc(rd.conf.Routes, func(r config.Route) bool { return len(r.Match.Listeners) > 0 }) {
		return
	}
	for i := range rd.conf.Listeners {
		rd.listeners = append(rd.listeners, rd.conf.Listeners[i].Name)
	}
	rd.routesByName = map[string]int{}
	for i := range rd.conf.Routes {
		rd.routesByName[rd.conf.Routes[i].Name] = i
	}
}

// neededBy returns the dimensions that a request must have for a limit to apply.
func neededBy(l *policy.Limit) []string {
	if l.Distinct == "" {
		return l.Dimensions
	}
	return append(slices.Clip(l.Dimensions), l.Distinct)
}

// maxLimits bounds the limits of one replay, each of which has limiters of its own.
const maxLimits = 10_000

func checkSize(conf *config.Config) error {
	limits := 0
	for i := range conf.Policies {
		if p := &conf.Policies[i]; p.Mode != "off" {
			limits += 1 + len(p.Overrides)
		}
	}
	if limits > maxLimits {
		return fmt.Errorf("there are %d policies and overrides to simulate, but the limit is %d: select some with --only", limits, maxLimits)
	}
	return nil
}

// choosePolicies sets each policy's mode for the replay.
func (rd *reader) choosePolicies(only []string) error {
	all, chosen := rd.conf.Policies, map[string]bool{}
	for _, name := range only {
		for name != "" {
			i := slices.IndexFunc(all, func(p config.Policy) bool { return p.Name == name })
			if i < 0 {
				return fmt.Errorf("--only: unknown policy %q", name)
			}
			chosen[name], name = true, all[i].Parent
		}
	}
	for i := range all {
		p := &all[i]
		if len(only) > 0 && !chosen[p.Name] {
			p.Mode = "off"
		}
		if p.Mode == "enforce" && p.HasBothModes() {
			rd.warn("policy %s is in shadow mode for some requests, but is replayed as if it were enforced for all", p.Name)
		}
		p.Overrides = p.LimitOverrides()
		for j := range p.Overrides {
			p.Overrides[j].Mode = ""
		}
		if p.Mode == "shadow" {
			p.Mode = "enforce"
			rd.warn("policy %s is in shadow mode, but is replayed as if it were enforced", p.Name)
		}
		if p.Mode != "off" && p.ChargeRetries {
			rd.warn("policy %s charges retries, but the replay charges each request only once", p.Name)
		}
		if p.Mode != "off" && p.Algorithm == "adaptive" {
			rd.warn("policy %s is adaptive, but logs don't record load, so the policy is replayed at its configured rate", p.Name)
		}
		if p.Mode != "off" && policy.ReadsContent(p.ResetWhen) {
			rd.warn("the `reset_when` of policy %s reads more of the response than logs record, so no key is reset in the replay", p.Name)
		}
	}
	return nil
}

// chooseClients finds the dimensions that name a client: those given, or else those of the deepest policy, and last the address.
func (rd *reader) chooseClients(given []string) error {
	lists := [][]string{given}
	for _, p := range slices.SortedStableFunc(slices.Values(rd.conf.Policies), func(a, b config.Policy) int { return b.Depth - a.Depth }) {
		if p.Mode != "off" && len(given) == 0 {
			lists = append(lists, slices.DeleteFunc(slices.Clone(p.Dimensions), func(d string) bool { return slices.Contains([]string{"host", "path", "method", "route"}, d) }))
		}
	}
	for _, names := range lists {
		var dims []int
		for _, name := range names {
			d, ok := rd.rules.Lookup(name)
			if !ok {
				return fmt.Errorf("--by: %q is not a valid dimension name: use one such as ip, user or api_key", name)
			}
			dims = append(dims, d)
		}
		if len(dims) > 0 && !slices.Equal(names, []string{"ip"}) && !slices.ContainsFunc(rd.by, func(o []int) bool { return slices.Equal(o, dims) }) {
			rd.by = append(rd.by, dims)
		}
	}
	rd.by = append(rd.by, []int{rd.rules.Index("ip")})
	return nil
}

// chooseFields lists the fields to extract.
func (rd *reader) chooseFields() {
	rd.headers = map[field]string{}
	rd.has = func(f field) bool {
		if rd.byStatus = rd.byStatus || f == accesslog.Status; f != accesslog.Status && f != accesslog.Duration && !slices.Contains(rd.want, f) {
			rd.want = append(rd.want, f)
		}
		return false
	}
	for i := range rd.conf.Policies {
		rd.policy(&rd.conf.Policies[i])
	}
	if len(rd.conf.CountedByAddress()) > 0 { // The method tells which requests are preflights.
		rd.source("method")
	}
	for _, d := range slices.Concat(rd.by...) {
		rd.dimension(rd.rules.Dimensions[d].Name)
	}
	if rd.readsPlans() {
		rd.dimension("plan")
	}
	if rd.routes(); len(rd.conf.TrustedProxies) > 0 {
		rd.source("header:x-forwarded-for")
	}
	rd.byRoute = slices.Contains(rd.want, accesslog.Route)
	if rd.routesByName != nil { // The logged route tells the listener.
		rd.oneOf(accesslog.Route)
	}
}

// readsPlans reports whether each request gets the limits of the plan that the log names for it.
func (rd *reader) readsPlans() bool {
	return len(rd.conf.Plans) > 0 && slices.Contains(rd.conf.CallerDimensions(), "plan")
}

// begin prepares for a file. A format with fixed fields is checked at once; in JSON, a field may still appear in any later line.
func (rd *reader) begin(file string, f *accesslog.Format, by []string) error {
	rd.has, rd.formats, rd.files = f.Has, append(rd.formats, f), append(rd.files, nil)
	if !f.Has(accesslog.Status) {
		rd.warn("the log has no status codes, so every request counts as successful")
	}
	if rd.readsPlans() && !f.Open && !f.Has(accesslog.Dimension("plan")) {
		rd.warn("the log has no plans, so every request gets the policies' default limits: add --map plan=COLUMN")
	}
	mustMatch := len(rd.conf.Routes) > 0 && rd.byRoute && !f.Has(accesslog.Route)
	if matches, hasPath := mustMatch || len(rd.routes()) == 0, f.Has(accesslog.Path); matches != rd.matches || hasPath != rd.hasPath {
		rd.matches, rd.hasPath = matches, hasPath
		clear(rd.asks)
	}
	if f.Open {
		return nil
	}
	return rd.checkFields(file, by, f)
}

// checkFields reports what the policies need and none of the formats has.
func (rd *reader) checkFields(file string, by []string, formats ...*accesslog.Format) error {
	rd.has = func(want field) bool {
		return slices.ContainsFunc(formats, func(f *accesslog.Format) bool { return f.Has(want) })
	}
	f := formats[0]
	var lacks []error
	check := func(user string, missing []field) {
		if len(missing) > 0 {
			lacks = append(lacks, fmt.Errorf("%s needs %s, which is missing from %s (%s): %s", user, missing[0], file, f.Name, f.Advice(missing[0])))
		}
	}
	for i := range rd.conf.Policies {
		for _, part := range rd.policy(&rd.conf.Policies[i]) {
			check("policy "+rd.conf.Policies[i].Name+": "+part.name, part.missing)
		}
	}
	if len(lacks) > 0 && len(rd.conf.Policies) > 1 {
		lacks = append(lacks, errors.New("to simulate the other policies, select them with --only"))
	}
	for _, name := range by {
		if len(lacks) == 0 {
			check("--by "+name, rd.dimension(name))
		}
	}
	return errors.Join(lacks...)
}

// checkValues reports a dimension that the format has, but that is empty in every line.
func (rd *reader) checkValues() error {
	rd.has = func(field) bool { return false }
	for _, l := range rd.Limits {
		for _, name := range neededBy(&l) {
			d := rd.rules.Index(name)
			missing := rd.dimension(name)
			if !rd.unseen[d] || len(missing) == 0 {
				continue
			}
			text := fmt.Sprintf("policy %s: no request in the log has a value for the dimension %s: use another dimension, or %s",
				l.Policy, name, rd.formats[0].Advice(missing[0]))

			// The web server's user name is not a header that a client could have omitted.
			if !rd.rules.Dimensions[d].Omittable || name == l.Distinct || missing[0] == accesslog.User {
				return errors.New(text)
			}
			rd.warn("%s", text)
		}
	}
	return nil
}

package config

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"weir/internal/match/route"
)

func (k *checker) checkRoute(r *Route, path string) {
	k.checkMatch(&r.Match, path+".match")
	k.routePath = r.Match.Path
	k.checkRouteListeners(r.Match.Listeners, path+".match.listeners")
	if m := &r.Match; m.Internal != nil && *m.Internal && len(m.Listeners) == 0 && !k.faultyBelow(path+".match.listeners") {
		k.fault(path+".match.internal", "every listener serves the route, so it is not internal%s",
			inFile(": add `listeners`, or remove `internal`"))
	}
	k.checkSticky(r, path+".sticky")
	k.checkPrefixSettings(r, path+".rewrite")
	k.checkRefusals(r.Refusals, path+".refusals")
	k.checkErrorPages(r.ErrorPages, path+".error_pages")
	k.checkPoolBy(r, path)
	k.checkTarget(r, path)
	if r.API != "" {
		k.applyAPI(r, path)
	}
	if r.OmitStreamOptions && !slices.Contains(r.APIs(), "openai") {
		k.fault(path+".omit_stream_options", "applies only to routes with `api: openai`: set that, or remove this key")
	}
	k.checkPriority(&r.Priority, path+".priority")
	k.checkRewrite(&r.Rewrite, path+".rewrite")
	if r.RawPath && r.Rewrite.ChangesPath() {
		k.fault(path+".raw_path", "a route cannot both forward paths untouched and rewrite them: "+
			"remove `raw_path`, or remove `strip_prefix`, `prefix` and `regex` from `rewrite`")
	}
	k.checkTransform(&r.Request, path+".request")
	k.checkTransform(&r.Response, path+".response")
	k.checkMirrors(r, path)
	k.checkUpgrades(r.Upgrades, path+".upgrades")
	if r.Retry != nil && r.Retry.On != nil {
		k.checkRetryOn(*r.Retry.On, path+".retry.on")
	}
	k.checkFallback(r, path+".fallback")
	k.checkCache(r, path+".cache")
	k.checkCompress(r, path+".compress")
	k.checkCoding(r, path+".response")
	k.checkJSON(r, path)
	k.checkCORS(r, path+".cors")
}

// checkMirrorShares refuses a mirror without a share. Copying nothing would defeat it, and copying everything by default would
// begin to repeat a running gateway's writes after an upgrade.
func (k *checker) checkMirrorShares() {
	for i := range k.c.Routes {
		m := &k.c.Routes[i].Mirror
		if m.Pool == "" {
			continue
		}
		if path := fmt.Sprintf("routes[%d].mirror.percent", i); !k.given(path) {
			k.fault(path, "is missing, so no request is copied to the pool %s; add `percent: 100%%`, or `percent: 0%%` if that is intended", m.Pool)
		}
	}
}

const maxMirrors = 16

func (k *checker) checkMirrors(r *Route, path string) {
	if m := &r.Mirror; m.Pool != "" {
		k.checkReference(path+".mirror.pool", "pool", m.Pool, &k.pools)
	} else if m.Percent > 0 {
		k.fault(path+".mirror.pool", "is missing: specify the pool that receives the mirrored requests")
	}
	if r.Mirror.Pool != "" && len(r.Mirrors) > 0 {
		k.fault(path+".mirrors", "a route can have `mirror` or `mirrors`, but not both%s",
			inFile(fmt.Sprintf(": move the pool %s into `mirrors`", r.Mirror.Pool)))
	}
	if len(r.Mirrors) > maxMirrors {
		k.fault(path+".mirrors", "has %d mirrors, but the limit is %d: remove some", len(r.Mirrors), maxMirrors)
	}
	for i, m := range r.Mirrors {
		if m.Pool != "" { // An empty one is recorded as missing.
			k.checkReference(fmt.Sprintf("%s.mirrors[%d].pool", path, i), "pool", m.Pool, &k.pools)
		}
	}
}

// checkTarget checks that a route goes exactly one way, and that the way exists.
func (k *checker) checkTarget(r *Route, path string) {
	var ways []string
	for _, way := range []struct {
		key   string
		given bool
	}{{"pool", r.Pool != ""}, {"split", len(r.Split) > 0}, {"respond", r.Respond != nil}, {"redirect", r.Redirect != nil}, {"usage", r.Usage}} {
		if way.given || k.faults.paths[path+"."+way.key] {
			ways = append(ways, way.key)
		}
	}
	switch len(ways) {
	case 0:
		if !k.c.HasForwardAuth() && !k.c.Decides(DecideCheck) {
			k.fault(path, "the route has no destination%s", inFile(": set `pool`, `split`, `respond` or `redirect`"))
		}
	case 1:
	default:
		k.fault(path+"."+ways[1], "a route can have only one destination, but this one has %s: keep one", strings.Join(ways, " and "))
	}
	if r.Pool != "" {
		k.checkReference(path+".pool", "pool", r.Pool, &k.pools)
	}
	k.checkSplit(r.Split, path+".split")
	for i := range r.Split {
		k.checkSplitEntry(&r.Split[i], r, fmt.Sprintf("%s.split[%d]", path, i))
	}
	if r.Respond != nil {
		k.checkRespond(r.Respond, path+".respond")
	}
	if r.Redirect != nil && r.Redirect.To != "" {
		k.checkRedirect(r.Redirect.To, path+".redirect.to")
		k.checkRedirectPath(r.Redirect, path+".redirect")
	}
}

func (k *checker) checkSplit(split []Split, path string) {
	if len(split) == 0 {
		return
	}
	sum := 0
	first := map[string]int{}
	for i, s := range split {
		sum += s.Weight
		at := fmt.Sprintf("%s[%d].pool", path, i)
		if s.Pool == "" {
			continue // The entry has a fixed response, or its missing pool has been reported.
		}
		k.checkReference(at, "pool", s.Pool, &k.pools)
		if s.ChangesHeaders() { // The headers tell it from other entries of its pool.
			continue
		}
		if j, twice := first[s.Pool]; twice {
			k.fault(at, "the pool %s is in this split twice%s: merge the entries and add their weights", quote(s.Pool),
				inFile(", first on line "+k.line(fmt.Sprintf("%s[%d].pool", path, j))))
		}
		first[s.Pool] = i
	}
	if sum == 0 && !k.faultyBelow(path) {
		k.fault(path, "the weights add up to 0, so no pool receives requests: use a value such as [{pool: a, weight: 95}, {pool: b, weight: 5}]")
	}
}

// checkSplitEntry checks the fixed response and the header changes of an entry in r's split.
func (k *checker) checkSplitEntry(s *Split, r *Route, path string) {
	if s.Respond != nil {
		k.checkRespond(s.Respond, path+".respond")
	}
	if s.Respond != nil && s.Pool != "" {
		k.fault(path+".respond", "an entry can have `pool` or `respond`, but not both: remove one")
	}
	if s.Respond != nil && s.Request != nil {
		k.fault(path+".request", "the entry responds directly, so there is no request to change%s", inFile(": remove `request`"))
	}
	k.checkHeaderChanges(s.Request, path+".request", r.managedRequestHeader)
	k.checkHeaderChanges(s.Response, path+".response", r.managedResponseHeader)
}

// checkRedirectPath checks the keys that change the path of a redirect.
func (k *checker) checkRedirectPath(r *Redirect, path string) {
	for _, part := range []struct{ key, text string }{{".strip_prefix", r.StripPrefix}, {".prefix", r.Prefix}, {".path", r.Path}} {
		if part.text == "" {
			continue
		}
		k.checkURLPath(path+part.key, part.text)
		if strings.Contains(part.text, "?") {
			k.fault(path+part.key, "%s is not a valid path: write the query in `to`, or percent-encode the ? as %%3F", quote(part.text))
		}
	}
	if r.Path != "" && cmp.Or(r.StripPrefix, r.Prefix) != "" {
		k.fault(path+".path", "`path` replaces the whole path%s", inFile(": remove it, or remove `strip_prefix` and `prefix`"))
	}
	to := strings.ReplaceAll(r.To, "$${", "")
	if r.ChangesPath() && !strings.Contains(to, "${uri}") && !strings.Contains(to, "${path}") {
		k.fault(path+".to", "%s does not use the changed path: add ${uri} or ${path}, as in \"https://${host}${uri}\"", quote(r.To))
	}
}

// groupInHost finds a group inside a URL's host or port. One that directly follows them begins the path.
var groupInHost = regexp.MustCompile(`^[^/?#]*//(([^/?#]*[.:@-])?\$\{path\.|[^/?#]*\$\{path\.\w+\}[^/?#$])`)

func (k *checker) checkRedirect(to, path string) {
	if strings.HasPrefix(k.routePath, "~") && groupInHost.MatchString(to) {
		k.fault(path, "a group cannot be part of the host, because clients could then redirect to any site: put a slash before it")
	}
	k.checkTemplate(path, to)
	k.checkText(path, to)
	if !strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "http://") && !strings.HasPrefix(to, "https://") && !strings.HasPrefix(to, "${") {
		k.fault(path, "%s is neither a URL nor a path: use a value such as \"https://${host}${uri}\" or /new", quote(to))
	}
}

// maxRespond bounds the file of a fixed answer.
const maxRespond = 1 << 20

// checkRespond checks a fixed answer, and reads its file into Body.
func (k *checker) checkRespond(r *Respond, path string) {
	if r.Body != "" && r.File != "" {
		k.fault(path+".file", "a response can have `body` or `file`, but not both: remove one")
	} else if r.File != "" {
		r.Body = k.readResponseFile(path+".file", r.File)
		r.contentType = contentTypeOf(r.File, r.Body)
	}
	if (r.Status == 204 || r.Status == 304) && (r.Body != "" || r.File != "") {
		k.fault(path+".status", "a response with status %d cannot have a body%s", r.Status,
			inFile("; remove the body, or set `status: 200`"))
	}
	for i := range r.Headers {
		h, at := &r.Headers[i], fmt.Sprintf("%s.headers[%d]", path, i)
		k.checkHeaderName(at+".name", h.Name, "")
		k.checkText(at+".value", h.Value)
		plain, _ := expand(strings.ReplaceAll(h.Value, "$${", ""), func(string) (string, bool) { return "", true }, "text")
		if strings.Contains(plain, "${") {
			k.fault(at+".value", "%s: templates are not supported in a fixed response%s", quote(h.Value),
				inFile("; use the route's `response: {set: …}`, or $${ to escape it"))
		}
		h.Value = strings.ReplaceAll(h.Value, "$${", "${")
	}
}

func (k *checker) readResponseFile(path, file string) string {
	if review := k.c.source.review; review != nil {
		return review.readBody(k.c.source, path, file)
	}
	body, problem := k.c.source.responseBody(file)
	k.report(path, problem)
	return body
}

func (k *checker) checkMatch(m *Match, path string) {
	for i, h := range m.Hosts {
		if err := route.ParseHost(h); err != nil {
			k.fault(fmt.Sprintf("%s.hosts[%d]", path, i), "%v", err)
		}
	}
	if err := route.ParsePath(m.Path); err != nil {
		k.fault(path+".path", "%s", cmp.Or(adviceForLocation(m.Path), err.Error()))
	}
	for i, method := range m.Methods {
		at := fmt.Sprintf("%s.methods[%d]", path, i)
		switch up := strings.ToUpper(method); {
		case !isToken(method):
			k.fault(at, "%s is not a valid method: use a value such as GET or POST", quote(method))
		case method != up && slices.Contains(methods, up):
			k.fault(at, "%s is not a valid method: methods are case-sensitive, so use %s", quote(method), up)
		case !slices.Contains(methods, method) && nearest(method, methods) != "":
			k.fault(at, "%s is not a valid method%s", quote(method), didYouMean(method, methods))
		}
	}
	for i := range m.Headers {
		k.checkFieldMatch(&m.Headers[i], fmt.Sprintf("%s.headers[%d]", path, i), true)
	}
	for i := range m.Query {
		k.checkFieldMatch(&m.Query[i], fmt.Sprintf("%s.query[%d]", path, i), false)
	}
	k.checkWhen(path+".when", m.When)
}

func (k *checker) checkFieldMatch(m *FieldMatch, path string, header bool) {
	if header && m.Name != "" && !isToken(m.Name) {
		k.fault(path+".name", "%s is not a valid header name: use letters, digits and !#$%%&'*+-.^_`|~", quote(m.Name))
	}
	if m.Value != "" && m.Regex != "" {
		k.fault(path+".regex", "`value` and `regex` are both set: remove one")
	}
	k.checkRegex(path+".regex", m.Regex)
}

// checkRegex returns nil for an empty or invalid text.
func (k *checker) checkRegex(path, text string) *regexp.Regexp {
	if text == "" {
		return nil
	}
	re, err := regexp.Compile(text)
	if err != nil {
		k.fault(path, "%s is not a valid regular expression (RE2): %s", quote(text), strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		return nil
	}
	return re
}

var groupRef = regexp.MustCompile(`\$(?:\$|(\w+)|\{(\w+)\})`)

func (k *checker) checkRewrite(w *Rewrite, path string) {
	if w.StripPrefix != "" {
		k.checkURLPath(path+".strip_prefix", w.StripPrefix)
	}
	if w.Prefix != "" {
		k.checkURLPath(path+".prefix", w.Prefix)
	}
	if w.To != "" && w.Regex == "" {
		k.fault(path+".regex", "is missing: rewrite.to requires a regex to match")
	}
	if re := k.checkRegex(path+".regex", w.Regex); re != nil {
		k.checkGroups(path+".to", w.To, re)
	}
	k.checkSentMethod(path+".method", w.Method)
	k.checkQueryRewrite(&w.Query, path+".query")
	if w.Host != "" {
		host, port, hasPort := strings.Cut(w.Host, ":")
		if strings.HasPrefix(w.Host, "[") {
			_, problem := parseAddress(w.Host+":1", true)
			hasPort, host, port = problem != "", "localhost", "x"
		}
		if !isHost(host) || (hasPort && (!isDigits(port) || len(port) > 5)) {
			k.fault(path+".host", "%s is not a valid host: use a value such as api.internal or api.internal:8080%s", quote(w.Host),
				inFile(", or remove `host` to send the client's Host header"))
		}
	}
}

// checkGroups checks that what a replacement refers to are groups of the expression.
func (k *checker) checkGroups(path, to string, re *regexp.Regexp) {
	for _, m := range groupRef.FindAllStringSubmatch(to, -1) {
		name := m[1] + m[2]
		if name == "" {
			continue
		}
		n := 0
		if isDigits(name) && len(name) < 4 {
			_, _ = fmt.Sscan(name, &n)
			if n <= re.NumSubexp() {
				continue
			}
			k.fault(path, "$%s is not a capture group in the regex, which has %d: use an existing group, and write it as ${1} if a letter follows", name, re.NumSubexp())
		} else if !slices.Contains(re.SubexpNames(), name) {
			k.fault(path, "%s is not a capture group in the regex: define it with (?P<%s>…), or use ${1} if a letter follows the group number", m[0], name)
		}
	}
}

var priorities = layoutOf(reflect.TypeFor[Priority]()).alone.enum

// checkPriority checks what a route's priority is taken from.
func (k *checker) checkPriority(p *Priority, path string) {
	kind, _, _ := strings.Cut(p.From, ":")
	path += ".from"
	switch {
	case p.From == "": // the route's own
	case slices.Contains(priorities, p.From):
		k.fault(path, "%s is a priority, not a source%s", p.From, inFile(fmt.Sprintf("; set `priority: %s`", p.From)))
	case slices.Contains(sourcesOf, kind):
		k.checkFrom(path, &Dimension{From: p.From})
	default:
		advice := "use header:NAME, cookie:NAME, query:NAME, json:PATH, jwt:CLAIM, cert:cn or expr: CEL"
		if meant := nearest(kind, sourcesOf); meant != "" && !slices.Contains(sourcesAlone, kind) {
			advice = fmt.Sprintf("did you mean %s?", strings.Replace(p.From, kind, meant, 1))
		}
		k.fault(path, "%s is not a valid priority source: %s", quote(p.From), advice)
	}
}

var fallbackReasons = []string{"breaker_open", "no_endpoint", "timeout", "upstream_error", "limited", "shed", "queue_full", "queue_timeout", "paused"}

func (k *checker) checkFallback(r *Route, path string) {
	f := &r.Fallback
	for i, on := range f.On {
		at := fmt.Sprintf("%s.on[%d]", path, i)
		if !slices.Contains(fallbackReasons, on) {
			advice := cmp.Or(didYouMean(on, fallbackReasons), ": use one of "+strings.Join(fallbackReasons, ", "))
			k.fault(at, "%s is not a valid fallback condition%s", quote(on), advice)
		}
	}
	switch has := f.Respond != nil || f.Pool != ""; {
	case len(f.On) > 0 && !has:
		k.fault(path, "the fallback has no destination%s", inFile(": set `respond` or `pool`"))
	case len(f.On) == 0 && has:
		k.fault(path+".on", "is missing, so the fallback is never used%s",
			inFile(fmt.Sprintf("; add conditions such as `on: [%s]`", strings.Join(fallbackReasons[:3], ", "))))
	case f.Respond != nil && f.Pool != "":
		k.fault(path+".pool", "a fallback can have `respond` or `pool`, but not both: remove one")
	}
	if f.Respond != nil {
		k.checkRespond(f.Respond, path+".respond")
		if !k.given(path + ".respond.status") {
			f.Respond.Status = 0
		}
	}
	if f.Pool != "" {
		k.checkReference(path+".pool", "pool", f.Pool, &k.pools)
		if f.Pool == r.Pool {
			k.fault(path+".pool", "the fallback pool is the same as the route's pool: use a different pool")
		}
	}
}

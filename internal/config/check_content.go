package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	jsonbody "weir/internal/match/body"
	"weir/internal/net/compress"
)

// checkSentMethod checks a method that is sent in place of the client's.
func (k *checker) checkSentMethod(path, method string) {
	meant := method
	if !slices.Contains(methods, method) {
		meant = cmp.Or(nearest(method, methods), method)
	}
	switch up := strings.ToUpper(method); {
	case method == "":
	case !isToken(method):
		k.fault(path, "%s is not a valid method: use a value such as POST", quote(method))
	case meant == "CONNECT" || meant == "TRACE":
		k.fault(path, "%s is not supported: use a value such as POST", meant)
	case meant == "HEAD":
		k.fault(path, "HEAD responses have no body, so clients that sent another method would hang: use a value such as GET")
	case method != up && slices.Contains(methods, up):
		k.fault(path, "%s is not a valid method: methods are case-sensitive, so use %s", quote(method), up)
	case !slices.Contains(methods, method) && nearest(method, methods) != "":
		k.fault(path, "%s is not a valid method%s", quote(method), didYouMean(method, methods))
	}
}

func (k *checker) checkQueryRewrite(q *QueryRewrite, path string) {
	for i, v := range q.Set {
		k.checkTemplate(fmt.Sprintf("%s.set[%d].value", path, i), v.Value)
	}
	for i, v := range q.Add {
		k.checkTemplate(fmt.Sprintf("%s.add[%d].value", path, i), v.Value)
	}
	for i, name := range q.Remove {
		if name == "" {
			k.fault(fmt.Sprintf("%s.remove[%d]", path, i), "is empty: specify a parameter name")
		}
	}
}

// checkJSON checks what a route changes in JSON bodies.
func (k *checker) checkJSON(r *Route, path string) {
	for _, side := range []struct {
		key string
		t   *JSONTransform
	}{{".request.json", &r.Request.JSON}, {".response.json", &r.Response.JSON}} {
		at := path + side.key
		k.checkJSONTransform(side.t, at)
		if !side.t.Empty() && r.respondsDirectly() {
			k.fault(at, "the route responds directly, so there is no proxied body to transform%s", inFile(": remove `json`"))
		}
	}
	if r.Response.JSON.Empty() {
		return
	}
	for _, list := range []struct {
		key    string
		values []HeaderValue
	}{{"set", r.Request.Set}, {"add", r.Request.Add}} {
		for i, h := range list.values {
			if slices.Contains(partialContentHeaders, strings.ToLower(h.Name)) {
				k.fault(fmt.Sprintf("%s.request.%s[%d].name", path, list.key, i), "response.json needs complete, uncompressed responses, so weir controls this header: remove %s", h.Name)
			}
		}
	}
}

func (k *checker) checkJSONTransform(t *JSONTransform, path string) {
	for i, p := range t.Remove {
		k.checkJSONOp(fmt.Sprintf("%s.remove[%d]", path, i), jsonbody.Op{Kind: jsonbody.Remove, Path: p})
	}
	for i, r := range t.Rename {
		if r.Path != "" && r.To != "" { // else recorded as missing
			k.checkJSONOp(fmt.Sprintf("%s.rename[%d]", path, i), jsonbody.Op{Kind: jsonbody.Rename, Path: r.Path, Name: r.To})
		}
	}
	for i, v := range t.Set {
		at := fmt.Sprintf("%s.set[%d]", path, i)
		switch {
		case v.Path == "": // recorded as missing
		case v.Value == "" && v.JSON == "":
			k.fault(at, "the value is missing%s", inFile("; set `value: TEXT` or `json: '1'` (use `json: '\"\"'` for an empty string)"))
		case v.Value != "" && v.JSON != "":
			k.fault(at+".json", "`value` and `json` are both set: remove one")
		default:
			k.checkTemplate(at+".value", v.Value)
			k.checkJSONOp(at, jsonbody.Op{Kind: jsonbody.Set, Path: v.Path, Text: v.Value, JSON: v.JSON, If: v.If})
		}
	}
	if n := len(t.Ops()); n > jsonbody.MaxOps {
		k.fault(path, "there are %d changes, but the limit is %d", n, jsonbody.MaxOps)
	}
}

func (k *checker) checkJSONOp(path string, op jsonbody.Op) {
	if k.faultyBelow(path + ".") {
		return
	}
	if _, err := jsonbody.Compile([]jsonbody.Op{op}, 1); err != nil {
		k.fault(path, "%s %s: %v", op.Kind, quote(op.Path), cmp.Or(errors.Unwrap(err), err))
	}
}

// Ops returns the operations in the order in which they are done.
func (t *JSONTransform) Ops() []jsonbody.Op {
	var ops []jsonbody.Op
	for _, p := range t.Remove {
		ops = append(ops, jsonbody.Op{Kind: jsonbody.Remove, Path: p})
	}
	for _, r := range t.Rename {
		ops = append(ops, jsonbody.Op{Kind: jsonbody.Rename, Path: r.Path, Name: r.To})
	}
	for _, v := range t.Set {
		ops = append(ops, jsonbody.Op{Kind: jsonbody.Set, Path: v.Path, Text: v.Value, JSON: v.JSON, If: v.If})
	}
	return ops
}

// checkCoding checks that a route does not say itself how bodies are encoded that the gateway encodes, or changes as they are.
func (k *checker) checkCoding(r *Route, path string) {
	why := "the route compresses responses"
	if !r.Compress.Enabled {
		why = "the route transforms JSON responses"
	}
	if !r.Compress.Enabled && r.Response.JSON.Empty() {
		return
	}
	fault := func(at, name string) {
		if strings.EqualFold(name, "content-encoding") {
			k.fault(at, "%s, so the gateway manages Content-Encoding: remove this header", why)
		}
	}
	for i, h := range r.Response.Set {
		fault(fmt.Sprintf("%s.set[%d].name", path, i), h.Name)
	}
	for i, h := range r.Response.Add {
		fault(fmt.Sprintf("%s.add[%d].name", path, i), h.Name)
	}
	for i, name := range r.Response.Remove {
		fault(fmt.Sprintf("%s.remove[%d]", path, i), name)
	}
}

// checkCompress checks how a route's responses are compressed.
func (k *checker) checkCompress(r *Route, path string) {
	c := &r.Compress
	for i, name := range c.Algorithms {
		at := fmt.Sprintf("%s.algorithms[%d]", path, i)
		coding, ok := compress.ParseCoding(name)
		switch {
		case !ok || coding == compress.Identity || coding.String() != name:
			k.fault(at, "%s is not a valid algorithm%s", quote(name), cmp.Or(didYouMean(name, compressAlgorithms), ": use one of "+strings.Join(compressAlgorithms, ", ")))
		case slices.Index(c.Algorithms, name) < i:
			k.fault(at, "the algorithm %s appears twice: remove one", name)
		}
	}
	if k.given(path + ".types") { // The default list is long, and valid.
		for i, t := range c.Types {
			if _, err := compress.NewRules([]string{t}, 0); err != nil {
				k.fault(fmt.Sprintf("%s.types[%d]", path, i), "%v", err)
			}
		}
	}
	if !c.Enabled {
		return
	}
	if r.respondsDirectly() {
		k.fault(path+".enabled", "the route responds directly, and direct responses are not compressed%s", inFile(": remove `compress`"))
	}
	if len(c.Algorithms) == 0 {
		k.fault(path+".algorithms", "is empty, so nothing is compressed%s",
			inFile(fmt.Sprintf("; use one or more of %s, or `enabled: false`", strings.Join(compressAlgorithms, ", "))))
	}
	if len(c.Types) == 0 {
		k.fault(path+".types", "is empty, so nothing is compressed%s",
			inFile("; remove the key to use the default types, or set `enabled: false`"))
	}
}

var compressAlgorithms = []string{"zstd", "br", "gzip"}

var methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "QUERY"}

// checkCache checks what a route says of its cache.
func (k *checker) checkCache(r *Route, path string) {
	c := &r.Cache
	for i, name := range c.Key {
		at := fmt.Sprintf("%s.key[%d]", path, i)
		k.checkReference(at, "dimension", name, &k.known.dimensions)
		if slices.Index(c.Key, name) < i {
			k.fault(at, "the dimension %s appears twice: remove one", quote(name))
		}
	}
	if kind, name, _ := strings.Cut(c.Tags, ":"); c.Tags != "" && (kind != "header" || !isToken(name)) {
		k.fault(path+".tags", "%s does not specify a response header: use a value such as header:surrogate-key", quote(c.Tags))
	}
	if most := k.c.Cache.longest(); c.MaxObject > most && k.given(path+".max_object") && !k.faultyBelow("cache.") {
		k.fault(path+".max_object", "%v is too large, because a cache.max_size of %v only allows bodies up to %v: lower max_object, or increase cache.max_size", c.MaxObject, k.c.Cache.MaxSize, most)
	}
	if c.Heuristic > 0 && c.TTL > 0 {
		k.fault(path+".heuristic", "`heuristic` has no effect when `ttl` is set: remove one of them")
	}
	if !c.Enabled {
		return
	}
	if r.respondsDirectly() {
		k.fault(path+".enabled", "the route responds directly, so there is nothing to cache%s", inFile(": remove `cache`"))
	}
	if r.Rewrite.replacesGET() {
		k.fault(path+".enabled", "the route rewrites the method to %s, but only GET responses are cached%s", r.Rewrite.Method,
			inFile(": remove `cache` or `rewrite.method`"))
	}
	if !r.Match.takesGET() {
		k.fault(path+".enabled", "the route does not match GET, and only GET responses are cached%s",
			inFile(": remove `cache`, or add GET to match.methods"))
	}
}

// caches says whether some route keeps answers, or that cannot be known.
func (k *checker) caches() bool {
	return k.c == nil || k.c.Cache.Enabled && slices.ContainsFunc(k.c.Routes, func(r Route) bool { return r.Cache.Enabled })
}

// smallestWay is what bodies on their way may take of a small cache, up to half of it.
const smallestWay = Size(16 << 20)

// longest is the longest body that finds room.
func (c *Cache) longest() Size {
	way := max(c.MaxSize/8, min(c.MaxSize/2, smallestWay))
	return min(way, (c.MaxSize-way)/2)
}

// modelTimeout is how long a model may think before it answers, or between two events.
const modelTimeout = 10 * time.Minute

// applyAPI checks a route with api, and gives it the defaults that models need.
func (k *checker) applyAPI(r *Route, path string) {
	known := []string{"openai", "anthropic", "gemini", "ollama"}
	for i, name := range r.APIs() {
		if !slices.Contains(known, name) {
			k.fault(fmt.Sprintf("%s.api[%d]", path, i), "%s", k.hints.undefined("API", name, known))
		}
	}
	if r.Pool == "" && len(r.Split) == 0 && !k.faultyBelow(path) {
		k.fault(path+".api", "tokens are counted only in the responses of a pool%s", inFile(": set `pool`, or remove `api`"))
	}
	if r.IgnoreBody {
		k.fault(path+".ignore_body", "a route with `api` reads the body to estimate its tokens: remove ignore_body")
	}

	if !k.given(path + ".timeout") {
		r.Timeout = modelTimeout
	}
	if !k.given(path + ".request.json.max") {
		r.Request.JSON.Max = MaxJSON
	}
	if r.Body == nil {
		r.Body = new(r.Request.JSON.Max)
	}
	if !k.given(path + ".encoded_slash") { // Many models have a slash in their name.
		r.EncodedSlash = true
	}
}

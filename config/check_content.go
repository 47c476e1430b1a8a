package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	jsonbody "weir/gateway/body"
	"weir/gateway/compress"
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
		k.fault(path, "%s is not a method: write for example POST", quote(method))
	case meant == "CONNECT" || meant == "TRACE":
		k.fault(path, "%s is not served: write for example POST", meant)
	case meant == "HEAD":
		k.fault(path, "an answer to HEAD has no body, and clients that asked otherwise wait for one: write for example GET")
	case method != up && slices.Contains(methods, up):
		k.fault(path, "%s is not a method: they are told apart by case: write %s", quote(method), up)
	case !slices.Contains(methods, method) && nearest(method, methods) != "":
		k.fault(path, "%s is not a method%s", quote(method), didYouMean(method, methods))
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
			k.fault(fmt.Sprintf("%s.remove[%d]", path, i), "is empty: write the name of a parameter")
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
		if !side.t.Empty() && (r.Respond != nil || r.Redirect != nil || r.Usage) {
			k.fault(at, "the route answers itself, so that there is no body to change: leave json out")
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
			if low := strings.ToLower(h.Name); low == "accept-encoding" || low == "range" || low == "if-range" {
				k.fault(fmt.Sprintf("%s.request.%s[%d].name", path, list.key, i), "response.json needs whole answers without a coding, and asks for them: leave %s out", h.Name)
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
			k.fault(at, "there is no value: write value: TEXT, or json: '1' (and json: '\"\"' for an empty text)")
		case v.Value != "" && v.JSON != "":
			k.fault(at+".json", "value and json are both given: remove one")
		default:
			k.checkTemplate(at+".value", v.Value)
			k.checkJSONOp(at, jsonbody.Op{Kind: jsonbody.Set, Path: v.Path, Text: v.Value, JSON: v.JSON, If: v.If})
		}
	}
	if n := len(t.Ops()); n > jsonbody.MaxOps {
		k.fault(path, "%d changes are too many: at most %d are allowed", n, jsonbody.MaxOps)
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
	why := "the route compresses answers"
	if !r.Compress.Enabled {
		why = "the route changes the JSON of answers"
	}
	if !r.Compress.Enabled && r.Response.JSON.Empty() {
		return
	}
	fault := func(at, name string) {
		if strings.EqualFold(name, "content-encoding") {
			k.fault(at, "%s, so that Content-Encoding is the gateway's own: remove it here", why)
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
			k.fault(at, "%s is no algorithm%s", quote(name), cmp.Or(didYouMean(name, compressAlgorithms), ": write one of "+strings.Join(compressAlgorithms, ", ")))
		case slices.Index(c.Algorithms, name) < i:
			k.fault(at, "the algorithm %s is given twice: remove one", name)
		}
	}
	for i, t := range c.Types {
		if _, err := compress.NewRules([]string{t}, 0); err != nil {
			k.fault(fmt.Sprintf("%s.types[%d]", path, i), "%v", err)
		}
	}
	if !c.Enabled {
		return
	}
	if r.Respond != nil || r.Redirect != nil || r.Usage {
		k.fault(path+".enabled", "the route answers itself, and such answers are not compressed: leave compress out")
	}
	if len(c.Algorithms) == 0 {
		k.fault(path+".algorithms", "is empty, so that nothing is compressed: write some of %s, or enabled: false", strings.Join(compressAlgorithms, ", "))
	}
	if len(c.Types) == 0 {
		k.fault(path+".types", "is empty, so that nothing is compressed: leave it out for those that are usual, or write enabled: false")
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
			k.fault(at, "the dimension %s is given twice: remove one", quote(name))
		}
	}
	if kind, name, _ := strings.Cut(c.Tags, ":"); c.Tags != "" && (kind != "header" || !isToken(name)) {
		k.fault(path+".tags", "%s is no response field: write for example header:surrogate-key", quote(c.Tags))
	}
	if most := k.c.Cache.longest(); c.MaxObject > most && k.given(path+".max_object") && !k.faultyBelow("cache.") {
		k.fault(path+".max_object", "%v finds no room: cache.max_size, %v, has room for bodies of %v: write as much or less, or a larger cache.max_size", c.MaxObject, k.c.Cache.MaxSize, most)
	}
	if c.Heuristic > 0 && c.TTL > 0 {
		k.fault(path+".heuristic", "ttl says how long such answers are fresh, so heuristic is of no meaning: leave one of them out")
	}
	if !c.Enabled {
		return
	}
	if r.Respond != nil || r.Redirect != nil || r.Usage {
		k.fault(path+".enabled", "the route answers itself, which needs no cache: leave cache out")
	}
	if m := r.Rewrite.Method; m != "" && m != "GET" {
		k.fault(path+".enabled", "the upstream gets %s from this route, and only answers to GET are kept: leave cache out, or rewrite.method", m)
	}
	if m := r.Match.Methods; len(m) > 0 && !slices.Contains(m, "GET") && !slices.Contains(m, "HEAD") {
		k.fault(path+".enabled", "the route takes no GET, and nothing else is kept: leave cache out, or add GET to match.methods")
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

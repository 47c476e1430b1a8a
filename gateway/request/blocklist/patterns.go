package blocklist

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"weir/gateway/request"
	"weir/internal/match/route"
	"weir/internal/net/http1"
)

// IsPattern reports whether text stands for many values of a dimension, as it would in a route's match.
func IsPattern(d *request.Dimension, text string) bool {
	return (d.IsPath() || d.IsHost()) && strings.Contains(text, "*") || d.IsPath() && strings.Contains(text, "/:")
}

// withColons returns a path with :id in place of each {id}. Blocks store only that form, because braces are escaped in a path.
func withColons(path string) (string, error) {
	segments := strings.Split(path, "/")
	for i, s := range segments {
		if len(s) > 2 && s[0] == '{' && s[len(s)-1] == '}' {
			segments[i] = ":" + strings.NewReplacer("-", "_", ".", "_").Replace(s[1:len(s)-1])
		}
	}
	path = strings.Join(segments, "/")
	if strings.ContainsAny(path, "{}") {
		return "", errors.New("a parameter must be a whole segment, as in /users/{id}; use %7B and %7D for literal braces")
	}
	return path, nil
}

// ofPattern returns the block of a pattern of paths or hosts.
func ofPattern(d *request.Dimension, value string) (*Block, error) {
	if d.IsHost() {
		value = strings.TrimSuffix(strings.ToLower(value), ".")
	}
	switch {
	case d.Secret:
		return nil, fmt.Errorf("the dimension %s is secret, so a block must use an exact value, not a pattern", d.Name)
	case len(value) > maxValue:
		return nil, fmt.Errorf("the value is %d bytes long; the limit is %d", len(value), maxValue)
	case d.IsHost() && route.ParseHost(value) != nil:
		return nil, errors.New("not a valid host pattern: use one such as *.example.org, where * is the whole first label")
	case d.IsPath() && route.ParsePath(route.Loosen(value)) != nil:
		return nil, errors.New("not a valid path pattern: use one such as /export/* or /users/:id/*, where * is the whole last segment; " +
			"use %2A and %3A for a literal asterisk and colon")
	}
	return &Block{Dimension: d.Name, Value: value}, nil
}

// patterns finds the block of a path or a host with a table of routes. A nil one finds none.
type patterns struct {
	table  *route.Table
	blocks []*Block // by rule
}

// compilePatterns returns the patterns of the blocks for which ruleOf has a rule.
func compilePatterns(all map[string]*Block, ruleOf func(value string) (route.Rule, bool)) *patterns {
	p := new(patterns)
	var rules []route.Rule
	for _, value := range slices.Sorted(maps.Keys(all)) {
		rule, ok := ruleOf(value)
		if !ok {
			continue
		}
		b := all[value]
		rule.When = func(route.Head) bool { return lasts(b) }
		rules = append(rules, rule)
		p.blocks = append(p.blocks, b)
	}
	if rules == nil {
		return nil
	}
	var err error
	if p.table, err = route.Compile(rules); err != nil {
		panic("BUG: a valid pattern does not compile: " + err.Error())
	}
	return p
}

func pathRule(value string) (route.Rule, bool) {
	if !strings.HasPrefix(value, "/") {
		return route.Rule{}, false
	}
	path := route.Loosen(value)
	return route.Rule{Path: path}, route.ParsePath(path) == nil
}

func hostRule(value string) (route.Rule, bool) {
	return route.Rule{Hosts: []string{value}}, strings.HasPrefix(value, "*.") && route.ParseHost(value) == nil
}

func (p *patterns) find(h *head) *Block {
	if p == nil {
		return nil
	}
	if rule := p.table.Match(h); rule >= 0 {
		return p.blocks[rule]
	}
	return nil
}

// head is a route.Head with only a host or a path.
type head struct {
	host string
	path []byte
}

func (h *head) Method() string               { return "" }
func (h *head) Host() string                 { return h.host }
func (h *head) Path() string                 { return http1.View(h.path) }
func (h *head) Header(string) (string, bool) { return "", false }
func (h *head) Query(string) (string, bool)  { return "", false }

var heads = sync.Pool{New: func() any { return new(head) }}

func acquireHead() *head { return heads.Get().(*head) }

func (h *head) release() {
	*h = head{path: h.path[:0]}
	heads.Put(h)
}

// findPath returns the block of a path in any spelling that a lenient server takes for the same, or nil.
func (d *dimension) findPath(r *request.Request, path string) *Block {
	h := acquireHead()
	defer h.release()
	h.path = route.AppendLoose(h.path, path)
	if b := d.paths.find(h); b != nil {
		return b
	}
	return d.find(r, h.Path()) // a secret path is kept as a hash
}

// findHost returns the block of a pattern that a host matches, or nil.
func (d *dimension) findHost(host string) *Block {
	h := acquireHead()
	defer h.release()
	h.host = host
	return d.hosts.find(h)
}

// Covering returns another block that refuses the path or host of b, or nil.
func (l *List) Covering(b *Block, rules *request.Rules) *Block {
	i, ok := rules.Lookup(b.Dimension)
	if !ok || b.Hashed() || !rules.Dimensions[i].IsPath() && !rules.Dimensions[i].IsHost() {
		return nil
	}
	var others List
	others.Set(slices.DeleteFunc(slices.Clone(l.All()), func(other *Block) bool {
		return other.Dimension != b.Dimension || other.Same(b, rules)
	}))
	r := request.Blank(rules, "GET", 0)
	r.SetDimension(i, b.Value)
	return others.OfValues(r)
}

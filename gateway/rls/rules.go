package rls

import (
	"cmp"
	"slices"
	"strings"

	"weir/internal/config"
)

// Rules finds the rule of a descriptor in one domain. It is immutable.
//
// Entries match in order, each at its own depth: by exact value, or else by the first wildcard that fits, or else by key alone.
// That choice is final, even if no rule lies below it. The rule must have as many entries as the descriptor.
type Rules struct{ root node }

type node struct {
	rule *config.RLSRule // nil: it only leads to others
	keys map[string]*branch
}

// branch holds the nodes for one key.
type branch struct {
	exact     map[string]*node
	wildcards []wildcard
	anyValue  *node
}

type wildcard struct {
	parts []string // between the stars
	node  *node
}

// NewRules compiles validated rules, which must not change afterwards.
func NewRules(rules []config.RLSRule) *Rules {
	all := new(Rules)
	for i := range rules {
		n := &all.root
		for _, e := range rules[i].Match {
			n = n.child(e)
		}
		n.rule = &rules[i]
	}
	return all
}

// child returns the node below n for an entry of a rule, and adds it if it is missing.
func (n *node) child(e config.RLSEntry) *node {
	if n.keys == nil {
		n.keys = map[string]*branch{}
	}
	b := n.keys[e.Key]
	if b == nil {
		b = &branch{exact: map[string]*node{}}
		n.keys[e.Key] = b
	}
	if e.Value == "" {
		b.anyValue = cmp.Or(b.anyValue, new(node))
		return b.anyValue
	}
	if b.exact[e.Value] == nil {
		b.exact[e.Value] = new(node)
		if strings.Contains(e.Value, "*") {
			b.wildcards = append(b.wildcards, wildcard{strings.Split(e.Value, "*"), b.exact[e.Value]})
		}
	}
	return b.exact[e.Value]
}

// Match returns the rule of a descriptor, or nil.
func (r *Rules) Match(entries []Entry) *config.RLSRule {
	n := &r.root
	for _, e := range entries {
		if n = n.keys[e.Key].match(e.Value); n == nil {
			return nil
		}
	}
	return n.rule
}

func (b *branch) match(value string) *node {
	if b == nil {
		return nil
	}
	if n := b.exact[value]; n != nil {
		return n
	}
	for _, w := range b.wildcards {
		if w.fits(value) {
			return w.node
		}
	}
	return b.anyValue
}

func (w wildcard) fits(value string) bool {
	last := len(w.parts) - 1
	rest, ok := strings.CutPrefix(value, w.parts[0])
	for i := 1; ok && i < last; i++ {
		_, rest, ok = strings.Cut(rest, w.parts[i])
	}
	return ok && strings.HasSuffix(rest, w.parts[last])
}

// DropReplaced sets those of a call's rules to nil that another one replaces. rules may hold nil.
func DropReplaced(rules []*config.RLSRule) {
	var replaced []string
	for _, r := range rules {
		if r != nil {
			replaced = append(replaced, r.Replaces...)
		}
	}
	for i, r := range rules {
		if r != nil && slices.Contains(replaced, r.Name) {
			rules[i] = nil
		}
	}
}

// AppendKey appends the key that a descriptor is counted by, such as shop,user=a,path=/export/1. Stored counts go by it, so its
// form must never change. A value that the rule shares is replaced by the rule's pattern. rule may be nil.
func AppendKey(b []byte, domain string, entries []Entry, rule *config.RLSRule) []byte {
	b = appendEscaped(b, domain)
	for i, e := range entries {
		if rule != nil && rule.Match[i].Shared {
			e.Value = cmp.Or(rule.Match[i].Value, "*")
		}
		b = appendEscaped(append(b, ','), e.Key)
		b = appendEscaped(append(b, '='), e.Value)
	}
	return b
}

// appendEscaped percent-encodes the separators of a key, and control characters.
func appendEscaped(b []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	for i := range len(s) {
		if c := s[i]; c == ',' || c == '=' || c == '%' || c < ' ' || c == 0x7f {
			b = append(b, '%', hex[c>>4], hex[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}

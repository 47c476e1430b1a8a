package config

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// This file decides which stored entries are encrypted, and hides them in the history. Both outlive a configuration, so they hide
// more than [Secrets] does.

var (
	// literal matches what could spell a secret: a string, a long number or a comment.
	literal     = regexp.MustCompile(`["']|\d{4}|0[xX]|//`)
	emptyString = regexp.MustCompile(`[ =(](?:""|'')(?:$|[ )&|])`)
)

// HoldsSecret reports whether the text of a policy, a switch, a backpressure section or one of its keys may hold a secret. That is an
// expression with both a credential and a literal, or a queue weight for a credential. Counting or sharing by a credential holds
// none. In doubt, such as for an unreadable text, the answer is true.
func (c *Config) HoldsSecret(text []byte) bool {
	root := readTree(text, &faultList{body: policyBody})
	if root == nil {
		return !slices.Contains([]string{"", "null"}, strings.TrimSpace(string(text)))
	}
	creds := c.Secrets()
	creds.dimensions = append(creds.dimensions, KeyDimension)
	for line := range strings.Lines(string(text)) {
		if _, comment, _ := strings.Cut(line, "#"); creds.comparedIn(comment) {
			return true
		}
	}
	return firstAlias(root) != nil || creds.below(root)
}

// comparedIn reports whether an expression has both a credential and a literal.
func (s *Secrets) comparedIn(expression string) bool {
	return s.readIn(expression) && literal.MatchString(emptyString.ReplaceAllString(fieldAccess.ReplaceAllString(expression, " "), " "))
}

// below reports whether a credential's value may stand at or below n.
func (s *Secrets) below(n *yaml.Node) bool {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		if slices.Contains(expressionKeys, key) && s.comparedIn(value.Value) {
			return true
		}
		if key == "weights" && len(value.Content) > 0 {
			if by := yamltree.Lookup(n, "by"); by == nil || s.Dimension(by.Value) {
				return true
			}
		}
	}
	return slices.ContainsFunc(n.Content, s.below)
}

// Redact returns a copy of decoded JSON without its expressions and the values of its queue weights. It is for any part of a text
// that holds a secret; path says which, such as overrides[0].when. It ignores the configuration, so a secret in the history stays
// hidden after its dimension is gone.
func Redact(path string, value any) any {
	switch v := value.(type) {
	case map[string]any:
		out := make(map[string]any, len(v))
		for key, member := range v {
			out[key] = Redact(key, member)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, item := range v {
			out[i] = Redact(path, item)
		}
		return out
	case nil:
		return nil
	}
	key := path[strings.LastIndexAny(path, "./")+1:]
	if text, _ := value.(string); key == "value" || slices.Contains(expressionKeys, key) && literal.MatchString(text) {
		return redacted
	}
	return value
}

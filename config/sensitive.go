package config

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// expressionKeys are the keys of a policy that hold CEL.
var expressionKeys = []string{"when", "cost", "settle"}

var (
	// fieldAccess matches a read of a header or query parameter by a literal name, which is in one of the groups.
	fieldAccess = regexp.MustCompile(`\.(?:headers|query)(?:\[\??["']([\w.-]+)["']\]|\.\??(\w+))|["']([\w.-]+)["'] in \w+\.(?:headers|query)\s*(?:$|[)&|?])`)
	// literal matches what could spell a secret: a string, a long number or a comment.
	literal     = regexp.MustCompile(`["']|\d{4}|0[xX]|//`)
	emptyString = regexp.MustCompile(`[ =(](?:""|'')(?:$|[ )&|])`)
	identifier  = regexp.MustCompile(`\w+`)
	// secretName is wider than credentialName, but leaves out counts such as x-max-tokens.
	secretName = regexp.MustCompile(`(?i)auth|bearer|cookie|credential|jwt|key|pass|secret|session|signature|token($|[^s])`)
)

// HoldsSecret reports whether the text of a policy, a switch, a backpressure section or one of its keys may hold a secret. That is an
// expression with both a credential and a literal, or a queue weight for a credential. Counting or sharing by a credential holds
// none. In doubt, such as for an unreadable text, the answer is true.
func (c *Config) HoldsSecret(text []byte) bool {
	root := readTree(text, &faultList{body: policyBody})
	if root == nil {
		return !slices.Contains([]string{"", "null"}, strings.TrimSpace(string(text)))
	}
	creds := c.credentials()
	for line := range strings.Lines(string(text)) {
		if _, comment, _ := strings.Cut(line, "#"); creds.comparedIn(comment) {
			return true
		}
	}
	return firstAlias(root) != nil || creds.below(root)
}

// CredentialDimensions names the dimensions that are marked secret or look like credentials.
func (c *Config) CredentialDimensions() []string { return c.credentials().dimensions }

// credentials are the parts of a request whose values are secrets.
type credentials struct {
	dimensions []string
	fields     []string // headers and query parameters in lower case, beside those that secretName matches
}

// credentials finds the dimensions that are marked secret, are named like a credential, or are read from one.
func (c *Config) credentials() *credentials {
	s := &credentials{dimensions: []string{"key"}, fields: []string{strings.ToLower(c.JWT.Header)}}
	for found := 0; found < len(s.dimensions); { // one dimension can make another a credential
		found = len(s.dimensions)
		for _, d := range c.Dimensions {
			kind, arg, _ := strings.Cut(d.From, ":")
			fields := fieldsIn(arg)
			if kind == "header" || kind == "query" {
				fields = []string{strings.ToLower(strings.TrimSpace(arg))}
			}
			if d.Secret || secretName.MatchString(d.Name) || kind == "cookie" || slices.ContainsFunc(fields, s.isField) || kind == "expr" && s.readIn(arg) {
				s.dimensions, s.fields = append(s.dimensions, d.Name), append(s.fields, fields...)
			}
		}
		slices.Sort(s.dimensions)
		s.dimensions = slices.Compact(s.dimensions)
	}
	return s
}

// fieldsIn returns the headers and query parameters that an expression names, in lower case.
func fieldsIn(expression string) (names []string) {
	for _, m := range fieldAccess.FindAllStringSubmatch(expression, -1) {
		names = append(names, strings.ToLower(strings.Join(m[1:], "")))
	}
	return names
}

func (s *credentials) isField(name string) bool {
	return secretName.MatchString(name) || slices.Contains(s.fields, name)
}

// readIn reports whether an expression may read a credential. A header or parameter with a computed name counts as one.
func (s *credentials) readIn(expression string) bool {
	words := identifier.FindAllString(fieldAccess.ReplaceAllString(expression, " "), -1)
	return slices.ContainsFunc(fieldsIn(expression), s.isField) ||
		slices.ContainsFunc(words, func(w string) bool { return w == "headers" || w == "query" || slices.Contains(s.dimensions, w) })
}

// comparedIn reports whether an expression has both a credential and a literal.
func (s *credentials) comparedIn(expression string) bool {
	return s.readIn(expression) && literal.MatchString(emptyString.ReplaceAllString(fieldAccess.ReplaceAllString(expression, " "), " "))
}

// below reports whether a credential's value may stand at or below n.
func (s *credentials) below(n *yaml.Node) bool {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		if slices.Contains(expressionKeys, key) && s.comparedIn(value.Value) {
			return true
		}
		if key == "weights" && len(value.Content) > 0 {
			if by := lookup(n, "by", 0); by == nil || slices.Contains(s.dimensions, by.Value) {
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

package metering

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/usage"
)

// nameKnownPayers keeps places in the meter for the payers that conf names.
func nameKnownPayers(policies *policy.Registry, conf *config.Config) {
	u := &conf.Usage
	scheme := usage.NewScheme(u.By, conf.HashedPayers(), cmp.Or(string(u.HashKey), policies.HashKey))
	values := namedValues(conf)
	for dimension, list := range values {
		for i, value := range list {
			list[i] = scheme.Stored(dimension, value)
		}
	}
	policies.Meter.SetNamed(values)
}

// celToken matches a comment, a string or a name.
var celToken = regexp.MustCompile(`//.*|[rR]"[^"]*"|[rR]'[^']*'|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+`)

// namedValues returns the clear values that conf has for each dimension of usage.by: its default, and every string of an expression
// that reads it. A few strings too many do no harm, and compiling thousands of conditions would delay each reload.
func namedValues(conf *config.Config) map[string][]string {
	values := map[string][]string{}
	for _, d := range conf.Dimensions {
		if d.Default != "" && slices.Contains(conf.Usage.By, d.Name) {
			values[d.Name] = []string{d.Default}
		}
	}
	for _, source := range expressions(conf) {
		if !slices.ContainsFunc(conf.Usage.By, func(dimension string) bool { return strings.Contains(source, dimension) }) {
			continue
		}
		tokens := celToken.FindAllString(source, -1)
		for _, dimension := range conf.Usage.By {
			if !slices.Contains(tokens, dimension) {
				continue
			}
			for _, token := range tokens {
				if text := unquote(token); text != "" {
					values[dimension] = append(values[dimension], text)
				}
			}
		}
	}
	return values
}

func expressions(conf *config.Config) (all []string) {
	for _, p := range conf.AllPrices() {
		all = append(all, p.When)
		for _, o := range p.Overrides {
			all = append(all, o.When)
		}
	}
	for i := range conf.Policies {
		for _, e := range conf.Policies[i].Expressions() {
			all = append(all, e)
		}
	}
	for _, r := range conf.Routes {
		all = append(all, r.Match.When, r.Priority.From)
	}
	for _, d := range conf.Dimensions {
		all = append(all, d.From)
	}
	return all
}

// unquote returns the value of a string token, or "" for another token.
func unquote(token string) string {
	quote := token[len(token)-1]
	if quote != '"' && quote != '\'' || token[0] == '/' {
		return ""
	}
	if token[0] != quote { // a raw string
		return token[2 : len(token)-1]
	}
	var value strings.Builder
	for rest := token[1 : len(token)-1]; rest != ""; {
		r, _, tail, err := strconv.UnquoteChar(rest, quote)
		if err != nil { // CEL also escapes the other quote, ? and `
			r = rune(rest[1])
			tail = rest[2:]
		}
		value.WriteRune(r)
		rest = tail
	}
	return value.String()
}

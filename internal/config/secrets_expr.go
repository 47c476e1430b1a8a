package config

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file finds secrets in expressions. It reads tokens, not syntax, so it also serves for one that does not compile.

var (
	// fieldAccess matches a read of a header or query parameter by a literal name, which is in one of the groups.
	fieldAccess = regexp.MustCompile(`\.(?:headers|query)(?:\[\??["']([\w.-]+)["']\]|\.\??(\w+))|["']([\w.-]+)["'] in \w+\.(?:headers|query)\s*(?:$|[)&|?])`)
	identifier  = regexp.MustCompile(`\w+`)

	// celString matches a string, even one that is never closed.
	celString = `[bB]?(?:[rR](?:""".*?"""|'''.*?'''|"[^"]*"|'[^']*')|` +
		`"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?'''|"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?)`
	celToken = regexp.MustCompile(`(?s)` + celString + `|//[^\n]*|\$\{[^}]*\}|\w+|&&|\|\||[.\[]\?|\s+|.`)
	variable = regexp.MustCompile(`\$\{([A-Z_][A-Z0-9_]*)(:-[^}]*)?\}`)

	// These match skeletons, in which each string is an S.
	tableLookup   = regexp.MustCompile(`\{(?:S:S,?)*\}\[[^\[\]]*(?:\[S\])?\](?:\.w\(S\))?`)
	literalResult = regexp.MustCompile(`^(?:[^?]*\?S:)*S$`)
)

// fieldsIn returns the headers and query parameters that an expression names, in lower case.
func fieldsIn(expression string) (names []string) {
	for _, m := range fieldAccess.FindAllStringSubmatch(expression, -1) {
		names = append(names, strings.ToLower(strings.Join(m[1:], "")))
	}
	return names
}

// readIn reports whether an expression may read a secret. A header or parameter with a computed name counts as one.
func (s *Secrets) readIn(expression string) bool {
	words := identifier.FindAllString(fieldAccess.ReplaceAllString(expression, " "), -1)
	return slices.ContainsFunc(fieldsIn(expression), s.Field) ||
		slices.ContainsFunc(words, func(w string) bool { return w == "headers" || w == "query" || s.Dimension(w) })
}

func isString(token string) bool {
	rest := strings.TrimLeft(token, "bBrR")
	return rest != "" && (rest[0] == '"' || rest[0] == '\'')
}

func isBlank(token string) bool { return strings.TrimSpace(token) == "" }

// yieldsLiterals reports whether an expression's value is always one of its own strings, as when it maps keys to plans.
func yieldsLiterals(expression string) bool {
	var skeleton strings.Builder
	for _, token := range celToken.FindAllString(expression, -1) {
		switch {
		case isBlank(token) || strings.HasPrefix(token, "//"):
		case isString(token):
			skeleton.WriteByte('S')
		case identifier.MatchString(token):
			skeleton.WriteByte('w')
		default:
			skeleton.WriteByte(token[0])
		}
	}
	return literalResult.MatchString(tableLookup.ReplaceAllString(skeleton.String(), "S"))
}

// Expression returns an expression as it may be shown. Variables stay as the file has them, and the literals beside a secret are
// "[redacted]".
func (s *Secrets) Expression(expression string) string {
	if shown, ok := s.conditions.Load(expression); ok {
		return shown.(string)
	}
	shown := redactor{Secrets: s}.expression(expression)
	s.conditions.Store(expression, shown)
	return shown
}

func (r redactor) expression(expression string) string {
	if r.literal != nil && (len(r.dimensions) > 0 || r.readIn(expression)) {
		redactor{Secrets: r.Secrets, found: r.literal}.hideLiterals(celToken.FindAllString(expression, -1), false)
	}
	written := r.written(expression)
	if !r.readIn(expression) {
		return written
	}
	tokens := celToken.FindAllString(written, -1)
	keepResults := yieldsLiterals(strings.TrimPrefix(written, "expr:"))
	for _, term := range terms(tokens) {
		text := strings.Join(term, "")
		if r.readIn(text) || variable.MatchString(text) { // a variable may name the secret dimension
			r.hideLiterals(term, keepResults)
		}
	}
	for i, token := range tokens {
		if comment, ok := strings.CutPrefix(token, "//"); ok {
			tokens[i] = "// " + r.hide(comment)
		}
	}
	return strings.Join(tokens, "")
}

// terms splits tokens at each && and || that is in no brackets. The terms share the memory of tokens.
func terms(tokens []string) (all [][]string) {
	depth, start := 0, 0
	for i, token := range tokens {
		switch token {
		case "(", "[", "[?", "{":
			depth++
		case ")", "]", "}":
			depth--
		case "&&", "||":
			if depth == 0 {
				all = append(all, tokens[start:i])
				start = i + 1
			}
		}
	}
	return append(all, tokens[start:])
}

// hideLiterals replaces the tokens of a term that could spell a secret.
func (r redactor) hideLiterals(term []string, keepResults bool) {
	var places []int // of the tokens that are not blank
	for i, token := range term {
		if !isBlank(token) {
			places = append(places, i)
		}
	}
	at := func(n int) string {
		if n < 0 || n >= len(places) {
			return ""
		}
		return term[places[n]]
	}
	isFields := func(n int) bool { return at(n) == "headers" || at(n) == "query" }
	for n, place := range places {
		token := term[place]
		isName := isFields(n-2) && at(n+1) == "]" || at(n+1) == "in" && isFields(n+4) && at(n+5) != "[" && at(n+5) != "[?" && at(n+5) != "."
		isResult := slices.Contains([]string{"?", ":"}, at(n-1)) && slices.Contains([]string{":", ",", "}", ""}, at(n+1))
		if isName || keepResults && isResult || !r.couldSpellSecret(token) {
			continue
		}
		term[place] = `"` + r.hide(strings.Trim(token, `"'`)) + `"`
	}
}

// couldSpellSecret is true for a string with a letter or digit, for a long number, and for a key that lacks its quotes.
func (r redactor) couldSpellSecret(token string) bool {
	switch {
	case strings.HasPrefix(token, "//"):
		return false // comments are hidden as a whole
	case isString(token):
		return strings.ContainsFunc(variable.ReplaceAllString(token, ""), isLetterOrDigit)
	case !strings.ContainsFunc(token, unicode.IsDigit) || strings.HasPrefix(token, "${") || r.Dimension(token):
		return false
	}
	return len(token) >= 12 || len(token) >= 4 && unicode.IsDigit(rune(token[0]))
}

func isLetterOrDigit(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

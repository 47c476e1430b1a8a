package config

import (
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"weir/internal/base/credential"
	"weir/internal/customer"
)

// This file takes the secrets out of a configuration that is shown.

var (
	// expressionKeys hold CEL.
	expressionKeys = []string{"when", "cost", "settle"}
	// valueKeys hold the value of what the first key of their object names, such as a header.
	valueKeys = []string{"value", "regex", "json"}
	// dataKeys hold other data of requests and responses. Variables in the remaining keys name things, which other views show anyway.
	dataKeys = []string{"body", "default", "path", "prefix", "strip_prefix", "to", "username", "audience"}
	// guardLists hold the values that a guard compares a request with.
	guardLists = []string{"allow", "deny", "values"}
	// urlKeys hold a URL that weir calls.
	urlKeys = []string{"jwks_url", "url", "otlp", "directory"}

	queryPair   = regexp.MustCompile(`([?&])([^=&]+)=([^&]*)`)
	urlUserInfo = regexp.MustCompile(`://[^/?#]*@`)
	placeholder = regexp.MustCompile(`\$\{[^}]*\}`)
	authScheme  = regexp.MustCompile(`(?i)^(?:bearer|basic|token) `)
)

// redactor hides secrets, and can report each.
type redactor struct {
	*Secrets
	found   func(secret string) // may be nil
	literal func(text string)   // gets the literals of every expression that might concern a secret; may be nil
}

// hide returns what stands for a secret.
func (r redactor) hide(secret string) string {
	if r.found != nil {
		r.found(secret)
	}
	return redacted
}

// written returns a value with its variables as the file has them, less their defaults.
func (r redactor) written(value string) string {
	if r.source == nil {
		return value
	}
	text, ok := r.source.expanded[value]
	if !ok || value == "" { // Any key that the file omits is empty too.
		return value
	}
	return variable.ReplaceAllStringFunc(text, func(reference string) string {
		m := variable.FindStringSubmatch(reference)
		if secret, set := r.source.env(m[1]); set {
			r.hide(strings.TrimSpace(secret))
		}
		r.hide(strings.TrimPrefix(m[2], ":-"))
		return "${" + m[1] + "}"
	})
}

// value returns what stands for a secret value. One that only joins variables or dimensions is shown as written.
func (r redactor) value(secret string) string {
	written := r.written(secret)
	rest := placeholder.ReplaceAllString(authScheme.ReplaceAllString(written, ""), "")
	if placeholder.MatchString(written) && !strings.ContainsFunc(rest, isLetterOrDigit) {
		return written
	}
	return r.hide(secret)
}

// query hides the values of secret parameters in a path or URL.
func (r redactor) query(target string) string {
	return queryPair.ReplaceAllStringFunc(target, func(pair string) string {
		m := queryPair.FindStringSubmatch(pair)
		if !r.Field(m[2]) {
			return pair
		}
		return m[1] + m[2] + "=" + r.value(m[3])
	})
}

// called hides the user and the query of a URL or path that weir calls.
func (r redactor) called(target string) string {
	if written := r.written(target); variable.FindString(written) != written { // a variable for the whole only says where it is
		target = written
	}
	target = urlUserInfo.ReplaceAllStringFunc(target, func(user string) string {
		return "://" + r.hide(strings.Trim(user, ":/@")) + "@"
	})
	if before, query, ok := strings.Cut(target, "?"); ok {
		return before + "?" + r.hide(query)
	}
	return target
}

// keyID shortens an API key's hash to its id. The whole hash would confirm a guess of the key.
func (r redactor) keyID(text string) string {
	hash, err := customer.ParseHash(text)
	if err != nil {
		return r.hide(text)
	}
	return hash.ID() + "…"
}

// fromCredential reports whether a variable that is named like a credential went into a value.
func (r redactor) fromCredential(value string) bool {
	if r.source == nil || r.source.expanded[value] == "" {
		return false
	}
	references := variable.FindAllStringSubmatch(r.source.expanded[value], -1)
	return slices.ContainsFunc(references, func(m []string) bool { return credential.Named(m[1]) })
}

// tree hides the secrets in a result of dumper.dump, in place. key is the key that it stands under. With secretValues, all its
// members named value are secret.
func (r redactor) tree(key string, tree any, secretValues bool) any {
	switch v := tree.(type) {
	case []any:
		for i, item := range v {
			if text, ok := item.(string); ok && key == "command" && i > 0 {
				v[i] = r.value(text)
			} else {
				v[i] = r.tree(key, item, secretValues)
			}
		}
	case object:
		first := v.text(0)
		for i, m := range v {
			if text, ok := m.value.(string); ok && text != "" {
				named := secretValues || i > 0 && r.Field(first)
				v[i].value = r.member(key, m.key, text, named, first)
				continue
			}
			secretBelow := m.key == "weights" && r.Dimension(v.textOf("by")) || m.key == "headers" && key == "active"
			v[i].value = r.tree(m.key, m.value, secretBelow)
		}
	case string:
		if slices.Contains(guardLists, key) || r.fromCredential(v) {
			return r.written(v)
		}
	}
	return tree
}

// member returns the text of a key in a section. secretValue says that its object stands for a secret, and name is its first text.
func (r redactor) member(section, key, text string, secretValue bool, name string) string {
	switch {
	case slices.Contains(expressionKeys, key) || key == "from" && section != "overrides":
		return r.expression(text)
	case slices.Contains(valueKeys, key) && secretValue, key == "default" && section == "dimensions" && r.Dimension(name):
		return r.value(text)
	case slices.Contains(urlKeys, key) || key == "path" && section == "active":
		return r.called(text)
	case key == "sha256" && section == "keys":
		return r.keyID(text)
	case key == "to" || key == "prefix":
		return r.query(r.written(text))
	case slices.Contains(valueKeys, key) || slices.Contains(dataKeys, key) || r.fromCredential(text):
		return r.written(text)
	}
	return text
}

// text returns the value of member i if that is a string.
func (o object) text(i int) string {
	if i < 0 || i >= len(o) {
		return ""
	}
	text, _ := o[i].value.(string)
	return text
}

func (o object) textOf(key string) string {
	return o.text(slices.IndexFunc(o, func(m member) bool { return m.key == key }))
}

// View returns a copy of a result of a View method without its secrets.
func (s *Secrets) View(view any) any {
	if stored, ok := view.(map[string]any); ok { // of an entry that does not fit, so its dimensions may be unknown
		return Redact("", stored)
	}
	return redactor{Secrets: s}.tree("", copyTree(view), false)
}

func copyTree(tree any) any {
	switch v := tree.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = copyTree(item)
		}
		return items
	case object:
		members := slices.Clone(v)
		for i := range members {
			members[i].value = copyTree(members[i].value)
		}
		return members
	}
	return tree
}

// Path returns the path of a route as it may be shown.
func (s *Secrets) Path(path string) string { return redactor{Secrets: s}.written(path) }

const (
	minHidden   = 6  // bytes of a secret with a digit; anything shorter would be found in ordinary text
	knownPrefix = 16 // bytes by which a secret is found, since messages cut long values; also the least of one without a digit
)

// Hider returns a function that takes the secrets of part out of free text, such as a message. part points to a Config or to one
// of its sections or items.
func (s *Secrets) Hider(part any) func(text string) string {
	secrets, literals := secretSet{}, secretSet{}
	r := redactor{Secrets: s, literal: literals.add, found: func(secret string) {
		if len(secret) >= knownPrefix || strings.ContainsFunc(secret, unicode.IsDigit) {
			secrets.add(secret)
		}
	}}
	d := dumperFor(s.source, 1) // Address files hold no secrets, and neither do defaults.
	d.omitsDefaultSections = true
	r.tree("", d.dump(reflect.ValueOf(part).Elem()), false)
	return func(text string) string {
		if strings.Contains(text, brokenExpression) { // it may have misspelled the secret dimension
			text = literals.hide(text)
		}
		return secrets.hide(text)
	}
}

// secretSet holds secrets by their first bytes.
type secretSet map[string][]string

// add adds a secret as it is, as messages quote it, and as a URL has it.
func (set secretSet) add(secret string) {
	if len(secret) < minHidden {
		return
	}
	quoted := strconv.Quote(secret)
	for _, form := range []string{secret, quoted[1 : len(quoted)-1], url.QueryEscape(secret)} {
		if prefix := form[:min(len(form), knownPrefix)]; !slices.Contains(set[prefix], form) {
			set[prefix] = append(set[prefix], form)
		}
	}
}

func (set secretSet) hide(text string) string {
	var shown strings.Builder
	for text != "" {
		if n := set.lengthAt(text); n > 0 {
			shown.WriteString(redacted)
			text = text[n:]
		} else {
			shown.WriteByte(text[0])
			text = text[1:]
		}
	}
	return shown.String()
}

// wordLength returns how many bytes of text precede a blank, a quote or the mark of a cut.
func wordLength(text string) int {
	if end := strings.IndexAny(text, " \n\"…"); end >= 0 {
		return end
	}
	return len(text)
}

// lengthAt returns how many bytes of a secret text begins with, or 0. A part of a secret lasts to the end of its word. Otherwise
// a viewer who chooses the text could find the secret byte by byte.
func (set secretSet) lengthAt(text string) (longest int) {
	for size := minHidden; size <= min(knownPrefix, len(text)); size++ {
		for _, secret := range set[text[:size]] {
			n := size
			for n < min(len(secret), len(text)) && secret[n] == text[n] {
				n++
			}
			if n < len(secret) {
				n += wordLength(text[n:])
			}
			longest = max(longest, n)
		}
	}
	return longest
}

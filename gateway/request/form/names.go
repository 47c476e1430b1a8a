package form

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// separators divide a nested name, such as user[email] or user.email.
const separators = "[]. "

// resembles reports whether some server would read a decoded name as the wanted one. That includes the name itself.
//   - ASP.NET ignores letter case.
//   - PHP ends a name at NUL, and reads a space, a dot and an unclosed bracket as an underscore.
//   - PHP's own server drops a second question mark before the query.
//   - Django trims the name of a part.
//   - Many servers read the list forms name[] and name[0].
//   - Express and Rack ignore stray brackets, and Spring and ASP.NET nest with dots.
func resembles(sent, wanted string) bool {
	if sent == wanted {
		return true
	}
	sent, _, _ = strings.Cut(sent, "\x00")
	sent = strings.TrimLeftFunc(sent, func(c rune) bool { return strings.ContainsRune("[]?", c) || isPadding(c) })
	return spells(sent, strings.Trim(wanted, "[]"))
}

// spells is resembles for names without leading brackets.
func spells(sent, wanted string) bool {
	for wanted != "" {
		want, wantSize := utf8.DecodeRuneInString(wanted)
		got, gotSize := utf8.DecodeRuneInString(sent)
		switch {
		case sent == "":
			return false
		case isSeparator(want) && isSeparator(got):
			wanted = strings.TrimLeft(wanted, separators)

			// Express skips the text between two pairs of brackets.
			if _, next, found := strings.Cut(sent, "["); found && got == ']' && spells(next, wanted) {
				return true
			}
			sent = strings.TrimLeft(sent, separators)
		case unicode.ToUpper(got) == unicode.ToUpper(want), isUnderscoreInPHP(want) && isUnderscoreInPHP(got) && want != '[':
			sent, wanted = sent[gotSize:], wanted[wantSize:]
		default:
			return false
		}
	}
	rest := strings.TrimLeftFunc(sent, isPadding)
	return rest == "" || rest[0] == '[' || rest[0] == ']'
}

func isSeparator(c rune) bool { return strings.ContainsRune(separators, c) }

func isUnderscoreInPHP(c rune) bool { return c == '_' || c == '.' || c == ' ' || c == '[' }

// isPadding reports whether some server drops c from the ends of a name.
func isPadding(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) || c == '\uFEFF' }

package pathgroup

import "strings"

const (
	longestName    = 32
	longestService = 48 // for a name with dots, such as a gRPC service
	longestWord    = 15
	mostHyphens    = 2 // More make a slug.
	mostConsonants = 4 // in a row
	shortestWords  = 3 // mean length
)

// collapse returns a path segment as a group shows it: itself if it is a name, and otherwise a pattern.
func collapse(segment string) string {
	longest := longestName
	if dot := strings.LastIndexByte(segment, '.'); dot >= 0 {
		if pattern, isFile := staticFiles[segment[dot+1:]]; isFile {
			return pattern
		}
		if segment[0] == 'v' && len(segment) <= len("v10.10") && strings.Trim(segment[1:], ".0123456789") == "" {
			return segment
		}
		longest = longestService
	}
	if len(segment) > longest || !isWords(segment) {
		return "*"
	}
	return segment
}

// staticFiles has a pattern for each extension whose files all behave alike.
var staticFiles = func() map[string]string {
	patterns := map[string]string{}
	for extension := range strings.FieldsSeq("avif css gif ico jpeg jpg js map mjs mp3 mp4 pdf png svg ttf webm webp woff woff2 zip") {
		patterns[extension] = "*." + extension
	}
	return patterns
}()

// isWords reports whether a segment consists of words, such as v2, order-items or GetUser.
func isWords(segment string) bool {
	var words, capitals, hyphens int
	for rest := segment; rest != ""; {
		n := 1
		switch rest[0] {
		case '-':
			hyphens++
		case '.', '_':
		default:
			if n = wordLength(rest); n == 0 {
				return false
			}
			words++
			if !isLower(rest[0]) {
				capitals++
			}
		}
		rest = rest[n:]
	}
	shortest := shortestWords * (words + max(0, capitals-2)) // Random text changes its letter case far more often than a name.
	return hyphens <= mostHyphens && (words == 1 || len(segment) >= shortest)
}

// wordLength returns the length of the pronounceable word at the start of s, or 0. A word may end in a version number.
func wordLength(s string) int {
	const vowels = 1<<0 | 1<<('e'-'a') | 1<<('i'-'a') | 1<<('o'-'a') | 1<<('u'-'a') | 1<<('y'-'a')
	var n, consonants int
	for ; n < len(s) && (isLower(s[n]) || (n == 0 && isLower(s[n]|' '))); n++ {
		if c := s[n] | ' '; vowels>>(c-'a')&1 != 0 {
			consonants = 0
		} else if c != 'h' { // It is mostly part of another sound, as in healthcheck.
			consonants++
		}
		if consonants > mostConsonants || n == longestWord {
			return 0
		}
	}
	hasDigit := n > 0 && n < len(s) && '1' <= s[n] && s[n] <= '9'
	if hasDigit && (s[:n] == "v" || (n+1 == len(s) && s[n] <= '3')) {
		n++
	}
	return n
}

func isLower(c byte) bool { return 'a' <= c && c <= 'z' }

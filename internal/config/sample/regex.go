package sample

import (
	"regexp/syntax"
	"slices"
)

// maxTexts bounds the texts for one regular expression.
const maxTexts = 32

// Texts returns texts that a regular expression matches, with one for each alternative. It ignores anchors and word boundaries.
func Texts(regex string) []string {
	tree, err := syntax.Parse(regex, syntax.Perl)
	if err != nil {
		return nil
	}
	return textsOf(tree.Simplify())
}

func textsOf(re *syntax.Regexp) (all []string) {
	switch re.Op { //nolint:exhaustive // The other operators match the empty text.
	case syntax.OpLiteral:
		return []string{literal(re)}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{"."} // It is most often a dot that nobody has escaped.
	case syntax.OpCharClass:
		return charactersOf(re.Rune)
	case syntax.OpCapture:
		return textsOf(re.Sub[0])
	case syntax.OpStar, syntax.OpPlus:
		if takesWord(re.Sub[0]) {
			return []string{Word}
		}
		return textsOf(re.Sub[0])
	case syntax.OpQuest:
		return append([]string{""}, textsOf(re.Sub[0])...)
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			all = append(all, textsOf(sub)...)
		}
		return all[:min(len(all), maxTexts)]
	case syntax.OpConcat:
		all = []string{""}
		for _, sub := range re.Sub {
			all = join(all, textsOf(sub))
		}
		return all
	}
	return []string{""}
}

// literal returns the text of a literal. The parser has put one that ignores case in upper case.
func literal(re *syntax.Regexp) string {
	text := slices.Clone(re.Rune)
	for i, c := range text {
		if re.Flags&syntax.FoldCase != 0 && 'A' <= c && c <= 'Z' {
			text[i] = c - 'A' + 'a'
		}
	}
	return string(text)
}

// join returns the concatenations of a head and a tail. If there are too many, it uses each head before it varies the tail.
func join(heads, tails []string) (all []string) {
	for _, tail := range tails {
		for _, head := range heads {
			if len(all) < maxTexts {
				all = append(all, head+tail)
			}
		}
	}
	return all
}

// maxListed is the size up to which a class counts as a list of alternatives, as in v[12].
const maxListed = 4

// charactersOf returns some characters of a class, which lists the first and last character of each range.
func charactersOf(ranges []rune) (all []string) {
	for _, c := range "abcdefghijklmnopqrstuvwxyz1234567890ABCDEFGHIJKLMNOPQRSTUVWXYZ-_.~/;:=@,+!$&'()*" {
		if isInClass(ranges, c) {
			all = append(all, string(c))
		}
	}
	if all == nil && len(ranges) > 0 {
		return []string{string(ranges[0])}
	}
	if len(all) > maxListed {
		return all[:1]
	}
	return all
}

func isInClass(ranges []rune, c rune) bool {
	for bounds := range slices.Chunk(ranges, 2) {
		if bounds[0] <= c && c <= bounds[1] {
			return true
		}
	}
	return false
}

// takesWord reports whether re matches each character of Word.
func takesWord(re *syntax.Regexp) bool {
	isMissing := func(c rune) bool { return !isInClass(re.Rune, c) }
	isAny := re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL
	return isAny || re.Op == syntax.OpCharClass && !slices.ContainsFunc([]rune(Word), isMissing)
}

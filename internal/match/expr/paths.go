package expr

import "regexp"

var pathLiteral = regexp.MustCompile(`["']\^?(/[^"']+)["']`)

// PathLiterals returns the strings in an expression's source that look like paths. A regular expression loses its leading ^.
func PathLiterals(source string) (paths []string) {
	for _, m := range pathLiteral.FindAllStringSubmatch(source, -1) {
		paths = append(paths, m[1])
	}
	return paths
}

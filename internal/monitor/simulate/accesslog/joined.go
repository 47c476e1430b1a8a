package accesslog

import "regexp"

var runOfVariables = regexp.MustCompile(`(?:` + variable.String() + `)+`)

// skipJoined replaces variables with nothing between them by one that is skipped, unless their shapes tell them apart. It returns
// the run that each lost field was in.
func skipJoined(layout string) (string, map[Field]string) {
	lost := map[Field]string{}
	layout = runOfVariables.ReplaceAllStringFunc(layout, func(run string) string {
		var names []string
		for _, m := range variable.FindAllStringSubmatch(run, -1) {
			names = append(names, m[1]+m[2]+m[3])
		}
		kept := ""
		for len(names) > 1 && separable(names[0], names[1]) {
			kept += "${" + names[0] + "}"
			names = names[1:]
		}
		if len(names) == 1 {
			return run
		}
		for _, name := range names {
			for _, m := range meaningOf(name).parts() {
				lost[m.field] = run
			}
		}
		return kept + "${_}"
	})
	return layout, lost
}

// separable reports whether the first value's end can be found without a literal: a path begins with a slash, and text is no number.
func separable(first, second string) bool {
	return meaningOf(second).field == Path || shapeOf(first) == number && shapeOf(second) == text
}

package config

import "slices"

// AnswersTo reports whether a name in stored data, such as that of a top-up, refers to this policy.
func (p *Policy) AnswersTo(name string) bool {
	return p.Name == name || slices.Contains(p.FormerNames, name)
}

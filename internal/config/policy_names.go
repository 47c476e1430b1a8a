package config

import "slices"

// Names returns the policy's name, and then its former ones.
func (p *Policy) Names() []string { return append([]string{p.Name}, p.FormerNames...) }

// AnswersTo reports whether a name in stored data, such as that of a top-up, refers to this policy.
func (p *Policy) AnswersTo(name string) bool {
	return p.Name == name || slices.Contains(p.FormerNames, name)
}

// Package lint finds the likely mistakes in a valid configuration, and words them as warnings. A warning never prevents a load.
//
// [Warnings] returns all of them, and warnOfFile lists the searches. A search that also feeds an error is in package config.
package lint

import "weir/internal/config"

// linter has the searches as its methods.
type linter struct{ *config.Config }

// warnFunc records a warning about the value at path.
type warnFunc = func(path, format string, args ...any)

// nameSet is a set of names. Its zero value is empty.
type nameSet struct{ set map[string]bool }

func (s *nameSet) add(name string) {
	if s.set == nil {
		s.set = map[string]bool{}
	}
	s.set[name] = true
}

func (s *nameSet) has(name string) bool { return s.set[name] }

// namesOf returns the names of a list that are not empty.
func namesOf[T any](list []T, name func(*T) string) (all nameSet) {
	for i := range list {
		if s := name(&list[i]); s != "" {
			all.add(s)
		}
	}
	return all
}

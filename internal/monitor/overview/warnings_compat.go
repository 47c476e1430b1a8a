package overview

import "slices"

// This file exchanges warnings with 0.9.0, which has them in Health.Warnings.

// withPlainWarnings repeats the warnings among h's conditions as texts.
func withPlainWarnings(h Health) Health {
	for _, c := range h.Conditions {
		if isWarning(c) {
			h.Warnings = append(h.Warnings, warningText(c))
		}
	}
	return h
}

// adoptPlainWarnings makes conditions of a peer's warnings, if it has sent only texts.
func adoptPlainWarnings(_, next *Health) {
	if slices.ContainsFunc(next.Conditions, isWarning) {
		return
	}
	for _, text := range next.Warnings {
		next.Conditions = append(next.Conditions, Warning("", "", "", text))
	}
}

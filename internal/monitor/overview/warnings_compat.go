package overview

import "weir/internal/monitor/alerts"

// This file exchanges warnings with 0.9.0, which has them in Health.Warnings, and would list them again as conditions.

// withPlainWarnings takes the warnings out of h's conditions, and repeats them as texts.
func withPlainWarnings(h Health) Health {
	var others []alerts.Held
	for _, c := range h.Conditions {
		if !isWarning(c) {
			others = append(others, c)
			continue
		}
		h.WarningConditions = append(h.WarningConditions, c)
		h.Warnings = append(h.Warnings, warningText(c))
	}
	h.Conditions = others
	return h
}

// adoptPlainWarnings puts a peer's warnings among its conditions, also if it has sent only texts.
func adoptPlainWarnings(_, next *Health) {
	next.Conditions = append(next.Conditions, next.WarningConditions...)
	if len(next.WarningConditions) > 0 {
		return
	}
	for _, text := range next.Warnings {
		next.Conditions = append(next.Conditions, Warning("", "", "", text))
	}
}

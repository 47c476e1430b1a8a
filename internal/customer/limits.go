package customer

import "slices"

// WithLimit returns own limits with a further one. Of a policy's limits, the first that has not ended applies. So those that
// outlast l stay behind it, unless l only gives the same numbers an earlier end.
func WithLimit(limits []Limit, l Limit) []Limit {
	isReplaced := func(old Limit) bool {
		outlasts := !l.Until.IsZero() && (old.Until.IsZero() || old.Until.After(l.Until))
		return old.Policy == l.Policy && !outlasts
	}
	limits = slices.Clone(limits)
	i := slices.IndexFunc(limits, func(old Limit) bool { return old.Policy >= l.Policy })
	if i < 0 {
		return append(limits, l)
	}
	if old := limits[i]; old.Policy == l.Policy && old.Limit == l.Limit && old.Burst == l.Burst {
		limits = slices.Delete(limits, i, i+1)
	}
	return slices.Insert(slices.DeleteFunc(limits, isReplaced), i, l)
}

package cache

// Outcomes returns all outcomes.
//
// Deprecated: Use the constants of type [Outcome].
func Outcomes() []Outcome { return []Outcome{Pass, Hit, Stale, Miss, Revalidate, Wait, Unavailable} }

// IsCondition reports whether a revalidation leaves out the client's header of that lower-case name.
//
// Deprecated: Use Conditions in weir/gateway/caching.
func IsCondition(name string) bool {
	switch name {
	case "if-none-match", "if-modified-since", "if-range", "range":
		return true
	}
	return false
}

package usage

// TokenKind is a part of a model call's tokens that can have its own price. The parts don't overlap.
type TokenKind uint8

// The kinds of tokens.
const (
	InputTokens  TokenKind = iota // These exclude the cached ones.
	CachedTokens                  // The server has read this input from its prompt cache.
	OutputTokens

	// CacheWriteTokens is input that the server has written to its prompt cache. It is recorded apart only while it has a price.
	CacheWriteTokens
)

// Tokens has a count for each kind but CacheWriteTokens, which count as InputTokens here.
type Tokens [OutputTokens + 1]int64

// No policy has a colon in its name.
var (
	invoicedRows = [...]string{"tokens:input", "tokens:cached", "tokens:output", "tokens:cache_write"}
	prepaidRows  = [...]string{"prepaid:input", "prepaid:cached", "prepaid:output", "prepaid:cache_write"}
)

// Row returns the name under which a kind is recorded in place of a policy. The tokens are the row's Units.
// Each admitted request on a route with api counts in one row of InputTokens, even if it has none.
func (k TokenKind) Row(prepaid bool) string {
	if prepaid {
		return prepaidRows[k]
	}
	return invoicedRows[k]
}

// ParseTokenRow is the reverse of [TokenKind.Row]. It returns false for the name of a policy.
func ParseTokenRow(name string) (kind TokenKind, prepaid, ok bool) {
	for kind := range CacheWriteTokens + 1 {
		if name == invoicedRows[kind] || name == prepaidRows[kind] {
			return kind, name == prepaidRows[kind], true
		}
	}
	return 0, false, false
}

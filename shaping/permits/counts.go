package permits

import "iter"

// Maps of counts have no entry for 0, and only their changes are sent.

func setCount[K comparable](counts map[K]int, key K, n int) {
	if n == 0 {
		delete(counts, key)
		return
	}
	counts[key] = n
}

// differences yields the keys whose count has changed, with the new count.
func differences[K comparable](before, after map[K]int) iter.Seq2[K, int] {
	return func(yield func(K, int) bool) {
		for key, n := range after {
			if n != before[key] && !yield(key, n) {
				return
			}
		}
		for key := range before {
			if after[key] == 0 && !yield(key, 0) {
				return
			}
		}
	}
}

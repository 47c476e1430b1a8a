package books

import (
	"cmp"
	"slices"
)

// Numbers is a set of record numbers: the first and last of each range, in order. Ranges neither overlap nor touch.
type Numbers [][2]uint64

// Size returns how many numbers there are.
func (n Numbers) Size() (size uint64) {
	for _, r := range n {
		size += r[1] - r[0] + 1
	}
	return size
}

// Last returns the highest number, or 0.
func (n Numbers) Last() uint64 {
	if len(n) == 0 {
		return 0
	}
	return n[len(n)-1][1]
}

// Plus returns the numbers that are in n or in o.
func (n Numbers) Plus(o Numbers) (sum Numbers) {
	all := slices.Concat(n, o)
	slices.SortFunc(all, func(a, b [2]uint64) int { return cmp.Compare(a[0], b[0]) })
	for _, r := range all {
		if len(sum) > 0 && r[0] <= sum.Last()+1 {
			sum[len(sum)-1][1] = max(sum.Last(), r[1])
		} else {
			sum = append(sum, r)
		}
	}
	return sum
}

// Minus returns the numbers that are in n but not in o.
func (n Numbers) Minus(o Numbers) (rest Numbers) {
	for _, r := range n {
		next := r[0]
		for _, cut := range o {
			if cut[1] < next || cut[0] > r[1] {
				continue
			}
			if cut[0] > next {
				rest = append(rest, [2]uint64{next, cut[0] - 1})
			}
			next = cut[1] + 1
		}
		if next <= r[1] {
			rest = append(rest, [2]uint64{next, r[1]})
		}
	}
	return rest
}

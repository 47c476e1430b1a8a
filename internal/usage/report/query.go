package report

import (
	"context"
	"errors"
	"fmt"

	"weir/internal/cluster/rpc"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

// MaxRows bounds an answer. A larger one is refused, never cut short.
const MaxRows = 200_000

var errTooMany = Invalid(fmt.Sprintf("the result has more than %d rows: shorten the time range, add a filter, or group by fewer dimensions", MaxRows))

// Query sums all books, in no particular order. Books that fail become a gap, unless all do.
func (v *View) Query(ctx context.Context, q usage.Query) (sums []usage.Sum, err error) {
	type group struct {
		usage.Key
		start int64
	}
	index, failed := map[group]int{}, 0
	each(ctx, queryTimeout, v.keepers, func(ctx context.Context, _ int, name string) {
		var a answer
		var bad error
		q := v.queryFor(name, q)
		if name == v.reader.local.Name {
			a, bad = v.reader.query(ctx, q)
		} else {
			a, bad = rpc.Call(ctx, v.reader.peers, queryMethod, name, q)
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		if bad != nil {
			v.gaps = append(v.gaps, Gap{Gateway: name, Kind: unreached, Detail: bad.Error()})
			if failed++; failed == len(v.keepers) {
				err = fmt.Errorf("reading the usage store of %s: %w", name, bad)
			}
			return
		}
		if a.Refusal != "" {
			err = a.Refusal
		}
		for _, s := range a.Sums {
			g := group{s.Key, s.Start.Unix()}
			if i, ok := index[g]; ok {
				sums[i].Add(s.Counts)
			} else if len(sums) < MaxRows {
				index[g], sums = len(sums), append(sums, s)
			} else {
				err = errTooMany
			}
		}
	})
	return sums, err
}

// answer is what one set of books says to a query.
type answer struct {
	Sums    []usage.Sum
	Refusal Invalid
}

// query reads the local books. Few queries run at once, however many gateways ask.
func (r *Reader) query(ctx context.Context, q usage.Query) (answer, error) {
	select {
	case r.seats <- struct{}{}:
		defer func() { <-r.seats }()
	case <-ctx.Done():
		return answer{}, ctx.Err()
	}
	switch sums, err := r.local.Query(ctx, q); {
	case errors.As(err, new(*books.RangeError)):
		return answer{Refusal: Invalid(err.Error())}, nil
	case len(sums) > MaxRows:
		return answer{Refusal: errTooMany}, nil
	default:
		return answer{Sums: sums}, err
	}
}

package customers

import (
	"context"
	"maps"
	"slices"
	"sync"

	"weir/internal/customer"
)

// lateCosts are those that the store does not have yet. Only requests that ran during a change add to them.
type lateCosts struct {
	mu  sync.Mutex
	all []customer.LateCost
}

func (l *lateCosts) add(costs ...customer.LateCost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, costs...)
}

func (l *lateCosts) take(most int) []customer.LateCost {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.all), most)
	taken := l.all[:n:n]
	l.all = l.all[n:]
	return taken
}

func (k *Checkpoints) noteLateCost(cost customer.LateCost) {
	k.late.add(cost)
	k.wake()
}

// coverLateCosts gives back to the top-ups what late costs have taken. After a failure, the next call tries again.
func (k *Checkpoints) coverLateCosts(ctx context.Context) {
	costs := k.late.take(checkpointsAtOnce)
	if len(costs) == 0 {
		return
	}
	byWallet := map[wallet][]customer.LateCost{}
	for _, cost := range costs {
		w := wallet{cost.Customer, cost.Policy}
		byWallet[w] = append(byWallet[w], cost)
	}
	cover := func(w wallet, latest customer.Checkpoint) customer.Checkpoint {
		for _, cost := range byWallet[w] {
			latest = latest.Cover(cost)
		}
		return latest
	}
	if k.update(ctx, slices.Collect(maps.Keys(byWallet)), cover) != nil {
		k.late.add(costs...)
	}
}

package turns

import "container/heap"

// ranking is a heap whose items know their positions. An item that is not in it has the position -1.
type ranking[T any] struct {
	items    []*T
	before   func(a, b *T) bool
	position func(*T) *int
}

// first returns the first item, or nil.
func (r *ranking[T]) first() *T {
	if len(r.items) == 0 {
		return nil
	}
	return r.items[0]
}

func (r *ranking[T]) add(item *T)    { heap.Push(r, item) }
func (r *ranking[T]) remove(item *T) { heap.Remove(r, *r.position(item)) }

// fix moves an item that has changed, if it is in the ranking.
func (r *ranking[T]) fix(item *T) {
	if at := *r.position(item); at >= 0 {
		heap.Fix(r, at)
	}
}

// The other methods implement heap.Interface.

func (r *ranking[T]) Len() int           { return len(r.items) }
func (r *ranking[T]) Less(i, j int) bool { return r.before(r.items[i], r.items[j]) }

func (r *ranking[T]) Swap(i, j int) {
	r.items[i], r.items[j] = r.items[j], r.items[i]
	*r.position(r.items[i]) = i
	*r.position(r.items[j]) = j
}

func (r *ranking[T]) Push(x any) {
	item := x.(*T)
	*r.position(item) = len(r.items)
	r.items = append(r.items, item)
}

func (r *ranking[T]) Pop() any {
	last := len(r.items) - 1
	item := r.items[last]
	r.items[last] = nil
	r.items = r.items[:last]
	*r.position(item) = -1
	return item
}

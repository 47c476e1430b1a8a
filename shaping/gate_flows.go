package shaping

// Crowds reports whether c's flow is at least half as long, by weight, as the longest in its band. It takes no lock if the queue is
// empty.
func (g *Gate) Crowds(c Class) bool {
	if word(g.word.Load())&waiting == 0 {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	l := &g.queue.lanes[c.Band]
	f := l.flows[c.Flow]
	if f == nil || f.length == 0 {
		return false
	}
	most := l.longest.top()
	return 2*uint64(f.length)*most.weight >= uint64(most.length)*f.weight
}

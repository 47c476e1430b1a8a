package balancer

// Reconfigure puts new numbers in force; state, counts and permits stay. A breaker that is open stays so for as long as c would have
// told it when it opened. If c turns it off, it closes.
func (b *Breaker) Reconfigure(c BreakerConfig) {
	if b.configure(c) {
		b.announce(BreakerStateClosed, 0)
	}
}

package limiter

// Waiting returns the number of callers queued by Await.
func (l *Limiter) Waiting() int64 { return l.waiters.n.Load() }

package limiter

// Waiting returns the number of callers queued by Await.
//
// Deprecated: Count your own calls of [Limiter.Await].
func (l *Limiter) Waiting() int64 { return l.waiters.n.Load() }

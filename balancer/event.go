package balancer

// EventKind says what happened to a pool or endpoint.
type EventKind uint8

const (
	BecameHealthy     EventKind = iota // by probes
	BecameUnhealthy                    // by probes; Detail has the last probe's error
	Ejected                            // by failed requests; Detail has the reason and duration
	Returned                           // the ejection is over
	BreakerOpened                      // Detail has the duration, and whether a peer's report hastened it
	BreakerHalfOpened                  //
	BreakerClosed                      //
	PanicBegan                         // too few are healthy: all are used. No endpoint
	PanicEnded                         // no endpoint
	DrainBegan                         // by the operator
	DrainEnded                         // by the operator
	ResolveFailed                      // once per outage; Name is the host, which keeps its addresses unless it no longer exists
	ResolveRecovered                   // Name is the host
	RestBegan                          // at the endpoint's request; Detail has the duration
)

var eventNames = [...]string{"healthy", "unhealthy", "ejected", "returned", "breaker_open", "breaker_half_open",
	"breaker_closed", "panic", "panic_over", "draining", "ready", "resolve_failed", "resolve_recovered", "resting"}

// String returns the kind in a form for logs, such as "breaker_open".
func (k EventKind) String() string { return eventNames[k] }

// Event is a transition worth a log line.
type Event struct {
	Pool    string
	Name    string // the endpoint as configured; "" for pool-wide events
	Address string // ip:port
	Kind    EventKind
	Detail  string
}

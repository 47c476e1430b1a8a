package overload

import "time"

// State is what a controller is doing. Gateways exchange it, and the admin API shows it.
type State string

// The states. The package comment has the transitions.
const (
	Open     State = "open"     // no limit
	Starting State = "starting" // like Open, but under a configured initial limit that doubles when it is reached
	Testing  State = "testing"  // a limit that has yet to prove that it helps
	Limiting State = "limiting" // a limit near the server's size
	Stalled  State = "stalled"  // a very low limit, because requests get no answers

	// Refusing is reported in place of the others while the server's own 503s cap the limit.
	Refusing State = "refusing"
)

// ServersRefuse is the rule that leads to Refusing.
const ServersRefuse = "servers_refuse"

// Status says whether a pool is being limited, and why. It is immutable, and its zero value means that nothing is known.
type Status struct {
	State   State         `json:"state"`
	Rule    string        `json:"rule,omitzero"`    // name of the rule that led to the state; "" at the start
	Usual   time.Duration `json:"usual,omitzero"`   // latency without a queue; 0 if it is not known
	Crowded time.Duration `json:"crowded,omitzero"` // latency when the limit was imposed; 0 if it is not known
	Exempt  []uint32      `json:"exempt,omitempty"` // groups that stayed prompt, and that the limit doesn't apply to
}

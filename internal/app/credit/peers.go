package credit

import (
	"context"
	"errors"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/fleet"
)

// askTimeout bounds a call to the other gateways.
const askTimeout = time.Second

type reservedQuery struct {
	Policy      string
	FormerNames []string
	Customers   []string
}

func (q reservedQuery) names() []string { return append([]string{q.Policy}, q.FormerNames...) }

type reservedReply struct {
	Customers map[string]policy.Reserved
	Settling  []string // The gateway may miss a new checkpoint of these customers, because it is stopping or lacks a rename.
	Names     []string // The gateway knows the quota by these names.
}

// reservedMethod describes the requests of some customers that may still correct their costs at a gateway.
var reservedMethod = rpc.JSONMethod[reservedQuery, reservedReply]("customers.reserved")

// catchUpMethod makes a gateway read the latest checkpoints, and report its requests that are running through them.
var catchUpMethod = rpc.JSONMethod[struct{}, struct{}]("customers.catch-up")

type watchQuery struct {
	Names     []string // These are the quota's present and former names.
	Customers []string

	Begin string // The gateway first watches the customers, and pauses their requests for the read with this ID.
	End   string // The gateway ends the pause for the read with this ID.
}

// watchMethod returns the tallies of a gateway's [watches] by customer.
var watchMethod = rpc.JSONMethod[watchQuery, map[string]customer.LateTally]("customers.watch")

func namesOf(customers []*customer.Customer) (names []string) {
	for _, c := range customers {
		names = append(names, c.Name)
	}
	return names
}

// isSilent reports whether a call failed at a gateway that should have answered. That includes a gateway which was declared dead
// during the call, but not one which was dead before, or has left.
func isSilent(f members, name string, err error) bool {
	if err == nil || errors.Is(err, fleet.ErrNoHandler) || errors.Is(err, fleet.ErrLost) {
		return false
	}
	return slices.Contains(f.Running(), name) || slices.Contains(f.Lost(), name)
}

// members is the part of a fleet that isSilent needs.
type members interface {
	Running() []string
	Lost() []string
}

// reservations knows the estimates of the requests that may still correct their costs.
type reservations struct {
	fleet      *fleet.Fleet
	allowances *allowances
}

// own returns this gateway's reservations by customer.
func (r *reservations) own(query reservedQuery) map[string]policy.Reserved {
	sums := map[string]policy.Reserved{}
	q, exists := r.allowances.quotaNamed(query.names()...) // This gateway may lack a rename.
	if !exists {
		return sums
	}
	for _, name := range query.Customers {
		if sum := q.Reserved(name); sum != (policy.Reserved{}) {
			sums[name] = sum
		}
	}
	return sums
}

// inFleet adds up the reservations of all gateways by customer. It reports false if a running gateway is silent.
func (r *reservations) inFleet(ctx context.Context, p *config.Policy, customers []*customer.Customer) (map[string]policy.Reserved, bool) {
	query := reservedQuery{Policy: p.Name, FormerNames: p.FormerNames, Customers: namesOf(customers)}
	sums := r.own(query)
	isComplete := true
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, r.fleet, reservedMethod, query) {
		isComplete = isComplete && !isSilent(r.fleet, reply.Node, reply.Err)
		for name, reserved := range reply.Value.Customers {
			sums[name] = sums[name].Plus(reserved)
		}
	}
	return sums, isComplete
}

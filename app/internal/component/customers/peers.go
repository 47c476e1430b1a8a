package customers

import (
	"errors"
	"slices"
	"time"

	"weir/fleet"
	"weir/internal/rpc"
)

// askTimeout bounds a call to the other gateways.
const askTimeout = time.Second

// stoppingMethod reports whether a gateway is shutting down. Its control store is closed then, while its requests still run.
var stoppingMethod = rpc.JSONMethod[struct{}, bool]("customers.stopping")

// isOlder reports whether a call failed because the gateway's release doesn't have the method.
func isOlder(err error) bool { return errors.Is(err, rpc.ErrNoHandler) || errors.Is(err, fleet.ErrOld) }

// isSilent reports whether a call failed at a gateway that should have answered.
func isSilent(f *fleet.Fleet, name string, err error) bool {
	return err != nil && !isOlder(err) && slices.Contains(f.Running(), name)
}

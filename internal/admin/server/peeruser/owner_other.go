//go:build !linux

package peeruser

import (
	"errors"
	"net"
)

// Supported reports whether Of works on this operating system.
const Supported = false

// Prepare does nothing on this operating system.
func Prepare() {}

// Of always fails on this operating system.
func Of(net.Conn) (uid int, err error) { return -1, errors.ErrUnsupported }

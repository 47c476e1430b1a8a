//go:build !linux

package socket

import (
	"net"
	"syscall"
)

// bindBeside only binds, because these systems let a wildcard and a specific TCP address share a port.
func bindBeside[S syscall.Conn](_ []syscall.Conn, config net.ListenConfig, _ string, bind func(net.ListenConfig) (S, error)) (S, error) {
	return bind(config)
}

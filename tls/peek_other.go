//go:build !unix

package tls

import "syscall"

// peek sees nothing here: a PROXY header from a peer that is not trusted is then refused as a request or as a handshake,
// and not counted as a PROXY header.
func peek(syscall.Conn, []byte) (int, error) { return 0, nil }

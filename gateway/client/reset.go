package client

import "weir/internal/net/socket"

// WasReset is Gone, but false for a client that has only finished sending. Any goroutine may call it.
func (x *Exchange) WasReset() bool {
	c := x.ch
	if c.stream != nil || c.killed.Load() || c.nc.Socket() == nil {
		return c.gone()
	}
	raw, err := c.nc.Socket().SyscallConn()
	return err != nil || socket.WasReset(raw)
}

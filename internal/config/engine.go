package config

import "weir/internal/net/socket"

// EngineName returns the engine that serves the listener's HTTP/1 on this system: native or fasthttp.
func (l *Listener) EngineName() string {
	switch {
	case l.Engine != "auto" && l.Engine != "":
		return l.Engine
	case socket.Direct:
		return "native"
	}
	return "fasthttp"
}

package socket

import "strings"

// MaxUnixPath is the longest path of a Unix socket, in bytes, that every supported system accepts.
const MaxUnixPath = 103

// UnixPath returns the path of an address such as unix:/run/app.sock. The path must be absolute, because unix:80 is a
// host and a port.
func UnixPath(address string) (path string, ok bool) {
	if !strings.HasPrefix(address, "unix:/") {
		return "", false
	}
	return address[len("unix:"):], true
}

// Authority returns what stands for an address in a URL or a Host header. For a Unix socket, that is localhost.
func Authority(address string) string {
	if _, ok := UnixPath(address); ok {
		return "localhost"
	}
	return address
}

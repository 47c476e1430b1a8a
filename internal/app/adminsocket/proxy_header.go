package adminsocket

import (
	"bufio"
	"net"

	"weir/tls"
)

// proxiedListener ignores a PROXY header at the start of a connection. Some load balancers send one with their health checks.
type proxiedListener struct{ net.Listener }

func (l proxiedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &proxiedConn{Conn: c}, nil
}

// proxiedConn skips the header in its first Read, which has the server's timeout.
type proxiedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c *proxiedConn) Read(p []byte) (int, error) {
	if c.reader == nil {
		c.reader = bufio.NewReaderSize(c.Conn, 256)
		if err := tls.SkipProxyHeader(c.reader); err != nil {
			return 0, err
		}
	}
	return c.reader.Read(p)
}

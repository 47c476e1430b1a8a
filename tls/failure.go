package tls

import (
	"bytes"
	stdtls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/acme"
)

// This file reports the connections that end before their first request. One that has sent nothing is a TCP check, and no failure.

// NoteRequest says that the connection has carried a request. It is safe for concurrent use.
func (c *Conn) NoteRequest() {
	if atomic.LoadUint32(&c.hasRequest) == 0 {
		atomic.StoreUint32(&c.hasRequest, 1)
	}
}

func (o *MuxOptions) reportFailure(client netip.Addr, reason, detail string) {
	if o.OnFailure != nil {
		o.OnFailure(client, reason, detail)
	}
}

// reportIfUnused follows a connection's end. Many clients check a certificate's names only after the handshake.
func (o *MuxOptions) reportIfUnused(c *Conn) {
	if c.Secure && atomic.LoadUint32(&c.hasRequest) == 0 && c.Protocol != acme.ALPNProto {
		o.reportFailure(c.Remote.Addr(), "unused", "")
	}
}

func (o *MuxOptions) reportProxyHeader(peer netip.Addr, err error) {
	if !isDisconnect(err) {
		o.reportFailure(netip.Addr{}, "proxy_protocol", "the trusted proxy "+peer.String()+" sends no valid one")
	}
}

func (o *MuxOptions) reportHandshake(c *Conn, t *stdtls.Conn, err error) {
	record, isNoTLS := errors.AsType[stdtls.RecordHeaderError](err)
	first := record.RecordHeader[:]
	switch {
	case isNoTLS && (bytes.HasPrefix(signatureV1, first) || bytes.HasPrefix(signatureV2, first)):
		o.reportFailure(netip.Addr{}, "proxy_protocol", c.Remote.Addr().String()+" sends one, but the listener expects none")
	case err.Error() == "tls: no certificates configured": // crypto/tls exports no such error, and its text would mislead.
		o.reportFailure(o.clientOf(c.Remote.Addr()), "handshake", fmt.Sprintf("no certificate is valid for %.64q", t.ConnectionState().ServerName))
	case !isDisconnect(err):
		o.reportFailure(o.clientOf(c.Remote.Addr()), "handshake", err.Error())
	case t.ConnectionState().Version != 0: // The client has sent its hello.
		o.reportFailure(c.Remote.Addr(), "unused", "")
	}
}

// isDisconnect reports whether the peer has closed the connection, or has been silent for too long.
func isDisconnect(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	isAlert := ok && strings.HasSuffix(op.Op, " error") // as crypto/tls reports one
	_, isNetwork := errors.AsType[net.Error](err)
	return (isNetwork && !isAlert) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

package upstream

import (
	"errors"
	"net"
	"reflect"
)

// certificateAlerts are the TLS alerts with which a server refuses a client's certificate, or demands one (RFC 8446, section 6).
var certificateAlerts = map[uint64]bool{
	42:  true, // bad_certificate
	43:  true, // unsupported_certificate
	44:  true, // certificate_revoked
	45:  true, // certificate_expired
	46:  true, // certificate_unknown
	48:  true, // unknown_ca
	116: true, // certificate_required
}

// RejectsCertificate reports whether err is a server's TLS alert about the client certificate. With TLS 1.3, that arrives only
// after the handshake, in place of the first response.
func RejectsCertificate(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" {
		return false
	}
	alert := reflect.ValueOf(op.Err) // Package tls doesn't export the type.
	return alert.CanUint() && certificateAlerts[alert.Uint()]
}

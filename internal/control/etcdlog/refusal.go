package etcdlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// refusal is an error response. etcd tells most causes apart only by their text.
type refusal struct {
	status  int
	Message string
}

func readRefusal(res *http.Response) *refusal {
	e := &refusal{status: res.StatusCode}
	text, _ := io.ReadAll(io.LimitReader(res.Body, 500))
	if json.Unmarshal(text, e) != nil || e.Message == "" {
		e.Message = fmt.Sprintf("%s %.120q", res.Status, bytes.TrimSpace(text))
	}
	return e
}

// final reports whether etcd is done with the request. After a timeout or a change of leader, it may still apply it.
func (e *refusal) final() bool {
	switch e.status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusPreconditionFailed,
		http.StatusRequestEntityTooLarge, http.StatusTooManyRequests:
		return true
	}
	return false
}

func (e *refusal) wantsLogin(anonymous bool) bool {
	// Without a token, etcd may take the request for one by the user that its own certificate names, and deny permission.
	return e.status == http.StatusUnauthorized || anonymous && e.status == http.StatusForbidden ||
		e.says("user name is empty") || e.says("revision") && e.says("is old")
}

func (e *refusal) says(text string) bool { return strings.Contains(e.Message, text) }

func (e *refusal) Error() string {
	switch {
	case e.says("space exceeded"):
		return e.Message + ": compact and defragment etcd, then run etcdctl alarm disarm"
	case e.says("user name is empty"), e.says("authentication failed"):
		return e.Message + ": check control.username and control.password"
	case e.says("permission denied"):
		return e.Message + ": control.username needs readwrite permission on the prefix /weir/NAME/, where NAME is control.name"
	case e.says("CommonName"):
		return e.Message + ": use a client certificate without a common name, and set control.username"
	case e.status == http.StatusNotFound:
		return e.Message + ": use the client URL of etcd 3.4 or later, with enable-grpc-gateway set to true"
	}
	return e.Message
}

// likelyCause returns advice to append to the error of a request that got no response, or "". Neither crypto/tls nor net/http
// has types for these errors.
func (c *client) likelyCause(endpoint string, err error) string {
	says := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
	}
	plain := strings.HasPrefix(endpoint, "http://")
	refusesCertificate := says("tls: bad certificate", "tls: certificate required", "tls: unknown certificate", "tls: expired certificate")
	switch {
	case refusesCertificate && c.options.Cert == "":
		return ": etcd requires a client certificate: set control.cert and control.key"
	case refusesCertificate:
		return ": etcd rejected the client certificate in control.cert: it must be currently valid, allow client authentication, " +
			"and be signed by a CA in etcd's --trusted-ca-file"
	case says("malformed HTTP") && plain && says(`"\x15\x03`):
		return ": this etcd port uses TLS: use https:// in control.etcd"
	case says("malformed HTTP"):
		return ": this port speaks only gRPC, TLS or another protocol: check the scheme in control.etcd, and use etcd's client port, " +
			"or the port in --listen-client-http-urls if it is set"
	case says("does not look like a TLS handshake"):
		return ": this etcd port does not use TLS: use http:// in control.etcd"
	case says("x509: certificate signed by unknown authority"):
		return ": set control.ca to the CA that signed etcd's certificate"
	case plain && says("EOF", "connection reset", "forcibly closed"):
		return ": if etcd is running, this port may require TLS: use https:// in control.etcd"
	}
	return ""
}

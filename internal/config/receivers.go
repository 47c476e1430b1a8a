package config

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// This file has the settings that sinks and alert receivers share.

const (
	maxOutboundHeaders = 32
	maxOutboundValue   = 8 << 10
)

// reservedHeaders frame or sign a request, so only weir may set them.
var reservedHeaders = []string{
	"Connection", "Content-Encoding", "Content-Length", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
	"Webhook-Id", "Webhook-Signature", "Webhook-Timestamp",
}

// OutboundHeader is a header field for an HTTP receiver.
type OutboundHeader = TracingHeader

// HTTPHeader returns the fields as a header.
func HTTPHeader(fields []OutboundHeader) http.Header {
	header := http.Header{}
	for _, f := range fields {
		header.Add(f.Name, string(f.Value))
	}
	return header
}

// checkHeaderSyntax checks the key headers below path.
func (k *checker) checkHeaderSyntax(path string, headers []OutboundHeader) {
	for i, h := range headers {
		if h.Name != "" && !isToken(h.Name) {
			k.fault(fmt.Sprintf("%sheaders[%d].name", path, i), "%s is not a valid header name: use letters, digits and -", quote(h.Name))
		}
		if !httpguts.ValidHeaderFieldValue(string(h.Value)) {
			k.fault(fmt.Sprintf("%sheaders[%d].value", path, i), "contains a control character: use one line of plain text")
		}
	}
}

// checkOutboundHeaders also checks sizes and names. hasLogin says that other keys make an Authorization header.
func (k *checker) checkOutboundHeaders(path string, headers []OutboundHeader, hasLogin bool) {
	k.checkHeaderSyntax(path, headers)
	if len(headers) > maxOutboundHeaders {
		k.fault(path+"headers", "has %d entries: use at most %d", len(headers), maxOutboundHeaders)
	}
	for i, h := range headers {
		at := fmt.Sprintf("%sheaders[%d].", path, i)
		switch name := http.CanonicalHeaderKey(h.Name); {
		case slices.Contains(reservedHeaders, name):
			k.fault(at+"name", "weir sets %s itself: remove it", name)
		case name == "Authorization" && hasLogin:
			k.fault(at+"name", "the receiver already authenticates with a username or token: remove either those credentials or this header")
		case len(h.Value) > maxOutboundValue:
			k.fault(at+"value", "is too long: use at most %d bytes", maxOutboundValue)
		}
	}
}

// checkClientTLS checks the keys ca, cert, key and server_name below path.
func (k *checker) checkClientTLS(path, ca, cert, key, serverName string) {
	k.checkRoots(path+"ca", ca)
	k.checkPair(path+"cert", cert, path+"key", key)
	_, notIP := netip.ParseAddr(serverName)
	if serverName != "" && notIP != nil && (!isHost(serverName) || strings.Contains(serverName, ":")) {
		k.fault(path+"server_name", "%s is not a valid host name: use one such as hooks.example.com, without a port", quote(serverName))
	}
}

// plainURLProblem says which TLS setting an http:// URL would ignore.
func plainURLProblem(ca, cert, serverName string) string {
	for _, setting := range [][2]string{{"ca", ca}, {"cert", cert}, {"server_name", serverName}} {
		if setting[1] != "" {
			return "an http:// URL does not use " + setting[0] + ": use https://"
		}
	}
	return ""
}

// fileFinder replaces a file's name with the path at which it was found. key and args format the key that names it.
type fileFinder func(file *string, key string, args ...any)

// tlsFiles finds the keys ca, cert and key below path.
func (find fileFinder) tlsFiles(path string, ca, cert, key *string) {
	find(ca, "%sca", path)
	find(cert, "%scert", path)
	find(key, "%skey", path)
}

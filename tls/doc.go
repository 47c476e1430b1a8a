// Package tls accepts connections, terminates TLS and passes them to a handler.
//
// A [Store] holds certificates from files and ACME, session ticket keys and the client CA. A handshake reads them through one
// atomic pointer, so it never mixes two configurations. Reloads don't affect open connections.
//
// A [Mux] applies connection limits, reads the PROXY header and runs the handshake. It never reads past the header, so a cleartext
// connection stays a bare socket. That keeps zero-copy paths available and idle connections cheap.
//
// # Certificate selection
//
// A certificate serves the DNS names among its subject alternative names; a wildcard covers one label. The common name is ignored,
// as clients ignore it. Exact names beat wildcards, and files beat ACME. Among unexpired certificates that the client supports,
// ECDSA and Ed25519 beat RSA, then the latest expiry wins.
//
// There is no fallback certificate. An unknown name gets the alert unrecognized_name, even on a resumed session.
//
// A client without SNI gets a certificate for the IP address it connected to. Failing that, any certificate will do if all have the
// same DNS names. Otherwise it gets the first with any IP address, since NAT may have changed it. If there is none, the client is
// rejected.
//
// # Virtual hosts
//
// A listener with virtual hosts ignores all of the above. SNI selects a [VirtualHost], and only its certificates are candidates,
// whatever names they have. Among those that the client supports, one that covers the name is preferred.
//
// # Warnings
//
// lint.Warnings reports expired and unreadable certificates at load time. This package logs the same warnings only for
// files that change while it runs.
//
// # Sessions
//
// Ticket keys are random and rotate every 12 hours. The previous key is still accepted, so a stolen key exposes at most a day. Keys
// survive a reload. A ticket records the client authentication mode, the CA, and any virtual host with its listener. It resumes a
// session only where all of these are the same, so a resumed session cannot bypass a check.
//
// # ACME
//
// [Store.Run] obtains certificates in the background, by DNS-01 if it is configured, then TLS-ALPN-01, then HTTP-01. Handshakes
// never wait for the CA. A TLS-ALPN-01 handshake needs no client certificate and ends in the Mux.
//
// Gateways with one [SharedStore] share the account and the certificates. The gateway that holds a certificate's lease orders it,
// and puts the challenge's response into the store, so that any gateway can give it.
//
// # What this package does not do
//
// It does not staple OCSP, check revocation lists, or obtain RSA certificates by ACME. It reads no PROXY v2 TLV except
// the SSL flag, and does not parse HTTP.
package tls

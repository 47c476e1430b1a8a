package tls

import (
	"cmp"
	stdtls "crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/net/idna"

	"weir/tls/dns01"
)

// ClientAuth is the client certificate mode.
type ClientAuth uint8

// The modes of [ClientAuth]. Request verifies a certificate if one is given; Require refuses the handshake without one.
// Unverified asks for a certificate and accepts every client. Its certificate counts only if there is a CA that verifies it.
const (
	None ClientAuth = iota
	Request
	Require
	Unverified
)

// Pair names the two PEM files of a certificate: the chain, in any order, and its private key.
type Pair struct{ Cert, Key string }

// ACMEOptions says where certificates for Domains come from. Enabled accepts the authority's terms of service.
type ACMEOptions struct {
	Enabled   bool
	Email     string   // contact at the authority; may be empty
	Domains   []string // host names; wildcards need DNS
	Directory string   // directory URL; empty is Let's Encrypt
	CAFile    string   // PEM roots trusted for the directory; empty is the system's
	CacheDir  string   // where account key and certificates are kept (mode 0700); empty keeps them in memory only

	Cert, Key  string // PEM files of the client certificate for the directory; both or none
	ServerName string // verified in the directory's certificate; empty is its host

	EABKeyID string // of the external account binding; empty means none
	EABKey   []byte // the binding's HMAC key

	DNS        *DNSOptions // enables DNS-01
	Shared     SharedStore // nil makes this gateway order alone
	Generation int         // certificates that were ordered under another number are replaced
}

// DNSOptions says how the TXT records of DNS-01 are published.
type DNSOptions = dns01.Options

func (o ACMEOptions) directory() string { return cmp.Or(o.Directory, acme.LetsEncryptURL) }

// source identifies where certificates must come from. One from another source is served only until it is replaced.
func (o ACMEOptions) source() string {
	if o.Generation == 0 {
		return o.directory()
	}
	return fmt.Sprintf("%s generation %d", o.directory(), o.Generation)
}

// Options configures a [Store].
type Options struct {
	MinVersion   uint16 // crypto/tls.VersionTLS12 (also 0) or VersionTLS13
	Certificates []Pair
	ACME         ACMEOptions
	Log          *slog.Logger

	// Listeners holds the settings of each listener, by [MuxOptions.Listener]. A Mux that names none has the key "", which may be absent.
	Listeners map[string]ListenerOptions
}

// ListenerOptions are the settings of one listener.
type ListenerOptions struct {
	VirtualHosts []VirtualHost // If it is not nil, it replaces Options.Certificates and ACME.
	ClientAuth   ClientAuth
	ClientCA     string // PEM roots that sign client certificates; needed for Request and Require
}

// VirtualHost binds certificates to a host name, regardless of the names in them.
type VirtualHost struct {
	Host         string // an exact name, "*.example.com" for any depth, or "*" for all other names and for clients without SNI
	Certificates []Pair
}

// allListeners returns Listeners, and the settings of a Mux that names none under "".
func (o Options) allListeners() map[string]ListenerOptions {
	all := map[string]ListenerOptions{"": {}}
	maps.Copy(all, o.Listeners)
	return all
}

// needsCommonCertificates reports whether some listener has no virtual hosts.
func (o Options) needsCommonCertificates() bool {
	for _, l := range o.Listeners {
		if l.VirtualHosts == nil {
			return true
		}
	}
	return len(o.Listeners) == 0
}

func (o ListenerOptions) check() error {
	if o.ClientAuth > Unverified {
		return fmt.Errorf("unknown client authentication mode %d", o.ClientAuth)
	}
	if (o.ClientAuth == Request || o.ClientAuth == Require) && o.ClientCA == "" {
		return errors.New("client authentication needs a CA file: specify a PEM file with the CAs that sign client certificates")
	}
	for _, h := range o.VirtualHosts {
		if len(h.Certificates) == 0 {
			return fmt.Errorf("the virtual host %s has no certificates: specify certificate and key files", h.Host)
		}
	}
	return nil
}

// CertInfo describes a certificate in use.
type CertInfo struct {
	Names    []string // DNS names, or IP addresses if there are no DNS names
	NotAfter time.Time
	Source   string // "file" or "acme"
	File     string // the certificate file; empty for acme

	Lifetime time.Duration // from the start of its validity to NotAfter

	OnlyVirtualHosts bool // Only virtual hosts serve the certificate, so Names may be empty, and says nothing about their hosts.
}

// normalize refuses nonsense and returns o with defaults filled in and domains in their ASCII form.
func (o Options) normalize() (Options, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	switch o.MinVersion {
	case 0:
		o.MinVersion = stdtls.VersionTLS12
	case stdtls.VersionTLS12, stdtls.VersionTLS13:
	default:
		return o, fmt.Errorf("minimum version %s is not supported: use TLS 1.2 or 1.3", stdtls.VersionName(o.MinVersion))
	}
	for _, l := range o.allListeners() {
		if err := l.check(); err != nil {
			return o, err
		}
	}
	if !o.ACME.Enabled {
		o.ACME = ACMEOptions{}
		if len(o.Certificates) == 0 && o.needsCommonCertificates() {
			return o, errors.New("no certificates: specify certificate and key files, or enable acme")
		}
		return o, nil
	}
	var err error
	o.ACME, err = o.ACME.normalize()
	return o, err
}

func (o ACMEOptions) normalize() (ACMEOptions, error) {
	if len(o.Domains) == 0 {
		return o, errors.New("acme: no domains: list the exact host names to obtain certificates for")
	}
	if o.Directory != "" {
		u, err := url.Parse(o.Directory)
		if err != nil || u.Scheme != "https" || u.Host == "" {
			return o, fmt.Errorf("acme: directory %q is not an https URL", o.Directory)
		}
	}
	domains := make([]string, 0, len(o.Domains))
	for _, d := range o.Domains {
		host, wildcard := strings.CutPrefix(d, "*.")
		if wildcard && o.DNS == nil {
			return o, fmt.Errorf("acme: domain %q: a wildcard requires DNS-01: configure tls.acme.dns, or list exact names", d)
		}
		name, err := idna.Lookup.ToASCII(strings.TrimSuffix(host, "."))
		if err != nil || !strings.Contains(name, ".") {
			return o, fmt.Errorf("acme: domain %q is not a public host name", d)
		}
		if wildcard {
			name = "*." + name
		}
		if !slices.Contains(domains, name) {
			domains = append(domains, name)
		}
	}
	o.Domains = domains
	return o, nil
}

func (o ACMEOptions) equal(p ACMEOptions) bool {
	return o.Enabled == p.Enabled && o.Email == p.Email && slices.Equal(o.Domains, p.Domains) &&
		o.Directory == p.Directory && o.CAFile == p.CAFile && o.CacheDir == p.CacheDir &&
		o.Cert == p.Cert && o.Key == p.Key && o.ServerName == p.ServerName &&
		o.EABKeyID == p.EABKeyID && slices.Equal(o.EABKey, p.EABKey) &&
		o.Shared == p.Shared && o.Generation == p.Generation && reflect.DeepEqual(o.DNS, p.DNS)
}

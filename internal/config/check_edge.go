package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/internal/config/faulttext"
	"weir/internal/files/pemfile"
	"weir/internal/files/textfile"
)

// minToken is the least length of an admin token, in bytes.
const minToken = 16

// maxPEM bounds a PEM file.
const maxPEM = 16 << 20

func (k *checker) checkAdmin() {
	a := &k.c.Admin
	addr, problem := parseAddress(a.Address, false)
	if problem != "" {
		k.fault("admin.address", "%s", problem)
	} else if !addr.isLoopback() {
		if len(a.Tokens) == 0 {
			k.fault("admin.address", "%s is reachable from other machines; add `tokens: [{name: …, token: …, role: admin}]`, or listen on 127.0.0.1", a.Address)
		}
		if a.Cert == "" && !a.Insecure {
			k.fault("admin.insecure", "tokens would cross the network to %s in plaintext; add `cert` and `key`, or set `insecure: true`", a.Address)
		}
	}
	k.checkPair("admin.cert", a.Cert, "admin.key", a.Key)
	k.checkNames("admin.tokens", len(a.Tokens), func(i int) string { return a.Tokens[i].Name })
	for i, t := range a.Tokens {
		path := fmt.Sprintf("admin.tokens[%d].token", i)
		if t.Token != "" && len(t.Token) < minToken {
			k.fault(path, "the token has %d characters, but needs at least %d: generate one with openssl rand -hex 16", len(t.Token), minToken)
		}
		for j := range i {
			if t.Token != "" && t.Token == a.Tokens[j].Token {
				k.fault(path, "the token is the same as admin.tokens[%d]: each token must be unique", j)
			}
		}
	}
}

func (k *checker) checkListeners() {
	c := k.c
	if len(c.Listeners) == 0 {
		k.fault("listeners", "at least one listener is required; add `listeners: [{name: web, address: \":8000\"}]`")
	}
	k.checkNames("listeners", len(c.Listeners), func(i int) string { return c.Listeners[i].Name })
	type taken struct {
		addr        address
		owner, path string
	}
	var all []taken
	if addr, problem := parseAddress(c.Admin.Address, false); problem == "" {
		all = append(all, taken{addr, "admin", "admin.address"})
	}
	take := func(text, owner, path string) bool {
		addr, problem := parseAddress(text, false)
		if problem != "" {
			k.fault(path, "%s", problem)
			return false
		}
		if i := slices.IndexFunc(all, func(t taken) bool { return addr.collides(t.addr) }); i >= 0 {
			k.fault(path, "%s is already used by %s on line %s: choose another port", quote(text), all[i].owner, k.line(all[i].path))
		}
		all = append(all, taken{addr, owner, path})
		return true
	}
	if c.Admin.ProbeAddress != "" {
		take(c.Admin.ProbeAddress, "admin.probe_address", "admin.probe_address")
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		path := fmt.Sprintf("listeners[%d]", i)
		if l.Address == "" {
			continue // recorded as missing
		}
		if take(l.Address, path, path+".address") {
			k.checkListener(l, path)
			k.checkDecide(l, path)
		}
	}
	for i, cidr := range c.TrustedProxies {
		k.checkCIDR(fmt.Sprintf("trusted_proxies[%d]", i), cidr)
	}
}

func (k *checker) checkListener(l *Listener, path string) {
	k.checkListenerTLS(l, path)
	if l.HTTP3 && !l.TLS {
		k.fault(path+".http3", "HTTP/3 requires TLS; set `tls: true` on this listener")
	}
	if l.TLS && l.RedirectHTTPS {
		k.fault(path+".redirect_https", "this listener already uses TLS, so it would redirect in a loop; move `redirect_https: true` to a listener without TLS")
	}
	k.checkRanges(path, l.Allow, l.Deny)
	if l.ProxyProtocol && len(k.c.TrustedProxies) == 0 && !k.faults.paths["trusted_proxies"] {
		k.fault(path+".proxy_protocol", "the PROXY protocol requires a trusted proxy; add `trusted_proxies: [the load balancer's CIDR]`")
	}
}

func (k *checker) checkCIDR(path, text string) {
	if file := k.addressFiles[text]; file != nil {
		if len(file.Addresses) == 0 {
			k.fault(path, noAddresses, file.Name)
		}
		return
	}
	if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
		return
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		k.fault(path, "%s is not an address or CIDR range: use a value such as 10.0.0.0/8 or 2001:db8::/32", quote(text))
		return
	}
	if prefix.Masked() != prefix {
		k.fault(path, "%s has host bits set: use %s, or %s for a single address", quote(text),
			faulttext.Pastable(prefix.Masked().String()), faulttext.Pastable(netip.PrefixFrom(prefix.Addr(), prefix.Addr().BitLen()).String()))
	}
}

func (k *checker) checkTLS() {
	t := &k.c.TLS
	for i, c := range t.Certificates {
		path := fmt.Sprintf("tls.certificates[%d]", i)
		if c.Cert == "" || c.Key == "" {
			continue // recorded as missing
		}
		source := pemfile.Source{Cert: c.Cert, Key: c.Key}
		k.checkPairFiles(TLSFile{Key: path + ".cert", Source: source, served: true}, path+".key")
	}
	k.checkACME()
	k.checkClientAuth(t.ClientAuth, "tls.client_auth")
}

// checkServerName checks the name that a client verifies in a server's certificate.
func (k *checker) checkServerName(path, name string) {
	if name != "" && !isHost(name) {
		k.fault(path, "%s is not a valid host name", quote(name))
	}
}

// MinSecret is the least length of a key shared with who issues tokens, in bytes: that of a SHA-256.
const MinSecret = 32

// maxKeys bounds a file of public keys.
const maxKeys = 1 << 20

// HasKeys says whether j has anything to tell a good token by.
func (j *JWT) HasKeys() bool { return j.Secret != "" || j.JWKSFile != "" || j.JWKSURL != "" }

func (k *checker) checkJWT() {
	j := &k.c.JWT
	if !isToken(j.Header) {
		k.fault("jwt.header", "%s is not a valid header name: use letters, digits and !#$%%&'*+-.^_`|~", quote(j.Header))
	}
	if n := len(j.Secret); n > 0 && n < MinSecret {
		k.fault("jwt.secret", "the secret has %d characters, but needs at least %d: generate one with openssl rand -hex 32", n, MinSecret)
	}
	if j.JWKSFile != "" && !k.c.source.renewal {
		k.report("jwt.jwks_file", keySetProblem(j.JWKSFile))
	}
	if j.JWKSURL != "" {
		k.report("jwt.jwks_url", keyURLProblem(j.JWKSURL))
	}
	secure := strings.HasPrefix(strings.ToLower(j.JWKSURL), "https://")
	if !secure && cmp.Or(j.CA, j.Cert, j.Key, j.ServerName) != "" {
		k.fault("jwt.jwks_url", "`ca`, `cert`, `key` and `server_name` apply only when keys are fetched over HTTPS: use an https:// URL, or remove them")
	}
	var headers []OutboundHeader
	if j.Headers != nil {
		headers = *j.Headers
	}
	k.checkTokenFile("jwt.", j.TokenFile, j.JWKSURL != "", headers)
	if len(headers) > 0 {
		if j.JWKSURL == "" {
			k.fault("jwt.headers", "these headers are sent only to jwks_url: set jwks_url, or remove the headers")
		}
		k.checkOutboundHeaders("jwt.", headers, false)
	}
	k.checkRoots("jwt.ca", j.CA)
	k.checkPair("jwt.cert", j.Cert, "jwt.key", j.Key)
	k.checkServerName("jwt.server_name", j.ServerName)
}

// keySetProblem returns what is wrong with a file of public keys, as far as can be seen without using them, or "".
func keySetProblem(path string) string {
	data, problem := readBounded(path, maxKeys)
	if problem != "" {
		return problem
	}
	data, err := textfile.Decode(data)
	if err != nil {
		return fmt.Sprintf("the file %s: %v", path, err)
	}
	if !json.Valid(data) && strings.Contains(string(data), "-----BEGIN") {
		return fmt.Sprintf("the file %s is PEM: convert the public key to a JSON Web Key Set, {\"keys\": […]}", path)
	}
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(data, &set); err != nil || len(set.Keys) == 0 {
		return fmt.Sprintf("the file %s contains no keys: it must be a JSON Web Key Set, {\"keys\": […]}", path)
	}
	return ""
}

func keyURLProblem(text string) string {
	const example = "use a value such as https://login.example.com/.well-known/jwks.json"
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || (u.Scheme != "https" && u.Scheme != "http"):
		return fmt.Sprintf("%s is not a valid URL: %s", quote(text), example)
	case u.User != nil:
		return "the URL contains a username or password, which would not be redacted: use a URL without credentials"
	case u.Scheme == "http" && !(address{host: u.Hostname()}).isLoopback():
		return fmt.Sprintf("%s is not encrypted, so an attacker could substitute other keys: use https, or an address on 127.0.0.1", quote(text))
	}
	return ""
}

// ClientIPPrefix reads the V4,V6 of client_ip:V4,V6: how many bits of an address count as one client. Without V6 it is 64.
func ClientIPPrefix(arg string) (v4, v6 int, ok bool) {
	first, second, both := strings.Cut(arg, ",")
	v4, ok4 := prefixLength(first, 32)
	v6, ok6 := 64, true
	if both {
		v6, ok6 = prefixLength(second, 128)
	}
	if !ok4 || !ok6 {
		return 0, 0, false
	}
	return v4, v6, true
}

func prefixLength(text string, most int) (int, bool) {
	text = strings.TrimSpace(text)
	n, err := strconv.Atoi(text)
	return n, err == nil && isDigits(text) && n <= most
}

package config

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"

	"weir/internal/match/route"
)

// ACME obtains certificates for Domains.
type ACME struct {
	Enabled   bool     `yaml:"enabled" doc:"if true, weir obtains certificates and accepts the CA's terms of service"`
	Email     string   `yaml:"email" doc:"contact email address sent to the CA"`
	Domains   []string `yaml:"domains" doc:"host names to obtain certificates for; a wildcard such as *.example.com requires the 'dns' section"`
	Directory string   `yaml:"directory" doc:"ACME directory URL; default: Let's Encrypt"`
	CAFile    string   `yaml:"ca_file" doc:"alias for the 'ca' setting"`
	Storage   string   `yaml:"storage" default:"dir" enum:"dir,redis" later:"storage in redis is not available in this version: write storage: dir" doc:"where certificates are stored. The 'dir' option uses node.data_dir/acme, plus the control store if gateways share one"`

	CA         string `yaml:"ca" sparse:"hash" doc:"CA certificates (PEM file) used to verify the ACME server; default: the system roots"`
	Cert       string `yaml:"cert" sparse:"hash" doc:"client certificate for the ACME server (PEM file); requires the 'key' setting"`
	Key        string `yaml:"key" sparse:"hash" doc:"private key (PEM file) for the certificate in 'cert'"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"server name to verify in the certificate; default: the host"`

	EAB *ACMEEAB `yaml:"eab" sparse:"view" doc:"external account binding: the credentials that CAs such as ZeroSSL and Google Trust Services require to create an account"`

	DNS        *ACMEDNS `yaml:"dns" sparse:"view" doc:"validates domains with the DNS-01 challenge, which does not require an open port"`
	Generation int      `yaml:"generation" default:"0" min:"0" max:"1000000" sparse:"view" doc:"increase this number to replace all certificates and their keys immediately, for example after a revocation"`
}

// ACMEEAB binds the ACME account to an existing account at the CA (RFC 8555, section 7.3.4).
type ACMEEAB struct {
	KeyID   string `yaml:"key_id" required:"true" doc:"the key ID that the CA issued"`
	HMACKey Secret `yaml:"hmac_key" required:"true" doc:"the HMAC key that the CA issued, in base64url or base64: ${VAR} or file:/path"`
}

// Key returns the decoded HMAC key, or nil if it is invalid. CAs differ in their alphabet and padding.
func (e *ACMEEAB) Key() []byte {
	text := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(string(e.HMACKey), "="))
	key, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	return key
}

// ACMEDNS publishes the TXT records of DNS-01, through a name server or a command.
type ACMEDNS struct {
	Nameserver   string   `yaml:"nameserver" doc:"host:port of the zone's primary server, which must accept dynamic updates (RFC 2136) over TCP"`
	KeyName      string   `yaml:"key_name" doc:"name of the TSIG key that signs the updates"`
	KeySecret    Secret   `yaml:"key_secret" doc:"the TSIG key in base64: ${VAR} or file:/path"`
	KeyAlgorithm string   `yaml:"key_algorithm" default:"hmac-sha256" enum:"hmac-sha1,hmac-sha224,hmac-sha256,hmac-sha384,hmac-sha512" doc:"the TSIG key's algorithm"`
	Command      []string `yaml:"command" doc:"program and arguments to run (without a shell) instead of using 'nameserver'. weir appends three arguments: the action (present or cleanup), the record name and the record value"`
	CheckServers []string `yaml:"check_servers" doc:"host:port of the DNS servers that must serve a record before the CA is asked to validate it; default: the zone's name servers"`
	Timeout      Duration `yaml:"timeout" default:"2m" min:"1s" max:"1h" doc:"how long to wait for a DNS record to be published, and then for the record to appear on check_servers"`
}

func (k *checker) checkACME() {
	a := &k.c.TLS.ACME
	if a.Enabled && len(a.Domains) == 0 {
		k.fault("tls.acme.domains", "is missing; list the host names that need certificates, as in `domains: [api.example.com]`")
	}
	if a.Enabled && k.c.Node.DataDir == "" {
		k.fault("node.data_dir", "ACME certificates must be stored on disk to survive a restart: set a directory such as ./data")
	}
	for i, d := range a.Domains {
		path := fmt.Sprintf("tls.acme.domains[%d]", i)
		if strings.HasPrefix(d, "*.") && a.DNS == nil {
			k.fault(path, "%s is a wildcard, which requires a DNS-01 challenge: set tls.acme.dns, or list each host name", quote(d))
		} else if err := route.ParseHost(d); err != nil {
			k.fault(path, "%v", err)
		}
	}
	if u, err := url.Parse(a.Directory); a.Directory != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		k.fault("tls.acme.directory", "%s is not a valid ACME directory URL: use a value such as https://acme-v02.api.letsencrypt.org/directory", quote(a.Directory))
	}
	if at := strings.IndexByte(a.Email, '@'); a.Email != "" && (at <= 0 || strings.ContainsAny(a.Email, " \t<>")) {
		k.fault("tls.acme.email", "%s is not a valid email address: use a value such as ops@example.com", quote(a.Email))
	}
	if a.CA != "" && a.CAFile != "" {
		k.fault("tls.acme.ca_file", "`ca` and `ca_file` are both set: use only `ca`")
	}
	k.checkRoots("tls.acme.ca_file", a.CAFile)
	k.checkRoots("tls.acme.ca", a.CA)
	k.checkPair("tls.acme.cert", a.Cert, "tls.acme.key", a.Key)
	k.checkServerName("tls.acme.server_name", a.ServerName)
	if a.EAB != nil && len(a.EAB.Key()) == 0 {
		k.fault("tls.acme.eab.hmac_key", "is not valid base64url or base64: use the HMAC key exactly as the CA issued it")
	}
	if a.DNS != nil {
		k.checkACMEDNS(a.DNS)
	}
}

func (k *checker) checkACMEDNS(d *ACMEDNS) {
	const path = "tls.acme.dns"
	checkServer := func(at, server string) {
		if _, problem := parseAddress(server, true); problem != "" {
			k.fault(at, "%s is not a valid DNS server address: use host:port, such as ns1.example.com:53", quote(server))
		}
	}
	for i, server := range d.CheckServers {
		checkServer(fmt.Sprintf("%s.check_servers[%d]", path, i), server)
	}
	updates := d.Nameserver != "" || d.KeyName != "" || d.KeySecret != ""
	switch {
	case len(d.Command) > 0 && updates:
		k.fault(path+".command", "`command` cannot be combined with `nameserver`, `key_name` or `key_secret`: remove either those keys or `command`")
	case len(d.Command) > 0:
		k.checkProgram(path+".command", d.Command[0])
	case d.Nameserver == "":
		k.fault(path+".nameserver", "is missing: set `nameserver`, `key_name` and `key_secret` for dynamic updates, or set `command`")
	default:
		checkServer(path+".nameserver", d.Nameserver)
		if d.KeyName == "" {
			k.fault(path+".key_name", "is missing: set it to the TSIG key name configured on the name server")
		}
		if key, err := base64.StdEncoding.DecodeString(string(d.KeySecret)); err != nil || len(key) == 0 {
			k.fault(path+".key_secret", "is missing or not base64: use only the TSIG key's secret, without the rest of the key file")
		}
	}
}

package config

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"

	"weir/gateway/route"
)

// ACME obtains certificates for Domains.
type ACME struct {
	Enabled   bool     `yaml:"enabled" doc:"true obtains certificates and accepts the authority's terms of service"`
	Email     string   `yaml:"email" doc:"contact address given to the authority"`
	Domains   []string `yaml:"domains" doc:"host names; a wildcard such as *.example.com needs dns"`
	Directory string   `yaml:"directory" doc:"directory URL; default Let's Encrypt"`
	CAFile    string   `yaml:"ca_file" doc:"another name for ca"`
	Storage   string   `yaml:"storage" default:"dir" enum:"dir,redis" later:"storage in redis is not available in this version: write storage: dir" doc:"dir: node.data_dir/acme, and also the control store if gateways share one"`

	CA         string `yaml:"ca" sparse:"hash" doc:"PEM file to verify the directory with; default: the system's roots"`
	Cert       string `yaml:"cert" sparse:"hash" doc:"PEM file; with key: the client certificate for the directory"`
	Key        string `yaml:"key" sparse:"hash" doc:"PEM file"`
	ServerName string `yaml:"server_name" sparse:"hash" doc:"name to verify in the certificate; default: the host"`

	DNS        *ACMEDNS `yaml:"dns" sparse:"view" doc:"proves the domains by DNS-01, which needs no open port"`
	Generation int      `yaml:"generation" default:"0" min:"0" max:"1000000" sparse:"view" doc:"raise it to replace all certificates and their keys now, such as after a revocation"`
}

// ACMEDNS publishes the TXT records of DNS-01, through a name server or a command.
type ACMEDNS struct {
	Nameserver   string   `yaml:"nameserver" doc:"host:port of the zone's primary server, which takes dynamic updates (RFC 2136) over TCP"`
	KeyName      string   `yaml:"key_name" doc:"name of the TSIG key that signs the updates"`
	KeySecret    Secret   `yaml:"key_secret" doc:"the TSIG key in base64: ${VAR} or file:/path"`
	KeyAlgorithm string   `yaml:"key_algorithm" default:"hmac-sha256" enum:"hmac-sha1,hmac-sha224,hmac-sha256,hmac-sha384,hmac-sha512" doc:"the TSIG key's algorithm"`
	Command      []string `yaml:"command" doc:"replaces nameserver: a program and its arguments, run without a shell. weir appends present or cleanup, the record's name, and its value"`
	CheckServers []string `yaml:"check_servers" doc:"host:port of the DNS servers that must have a record before the authority is asked to validate it; default: the zone's name servers"`
	Timeout      Duration `yaml:"timeout" default:"2m" min:"1s" max:"1h" doc:"the longest time to publish a record, and then again for it to reach check_servers"`
}

func (k *checker) checkACME() {
	a := &k.c.TLS.ACME
	if a.Enabled && len(a.Domains) == 0 {
		k.fault("tls.acme.domains", "is missing: write domains: [api.example.com], the host names to obtain certificates for")
	}
	if a.Enabled && k.c.Node.DataDir == "" {
		k.fault("node.data_dir", "certificates from acme must outlive a restart: write a directory, for example ./data")
	}
	for i, d := range a.Domains {
		path := fmt.Sprintf("tls.acme.domains[%d]", i)
		if strings.HasPrefix(d, "*.") && a.DNS == nil {
			k.fault(path, "%s has a wildcard, which only DNS-01 can prove: set tls.acme.dns, or write each host name", quote(d))
		} else if err := route.ParseHost(d); err != nil {
			k.fault(path, "%v", err)
		}
	}
	if u, err := url.Parse(a.Directory); a.Directory != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		k.fault("tls.acme.directory", "%s is not the URL of a directory: write for example https://acme-v02.api.letsencrypt.org/directory", quote(a.Directory))
	}
	if at := strings.IndexByte(a.Email, '@'); a.Email != "" && (at <= 0 || strings.ContainsAny(a.Email, " \t<>")) {
		k.fault("tls.acme.email", "%s is not an e-mail address: write for example ops@example.com", quote(a.Email))
	}
	if a.CA != "" && a.CAFile != "" {
		k.fault("tls.acme.ca_file", "ca and ca_file are both given: write only ca")
	}
	k.checkRoots("tls.acme.ca_file", a.CAFile)
	k.checkRoots("tls.acme.ca", a.CA)
	k.checkPair("tls.acme.cert", a.Cert, "tls.acme.key", a.Key)
	k.checkServerName("tls.acme.server_name", a.ServerName)
	if a.DNS != nil {
		k.checkACMEDNS(a.DNS)
	}
}

func (k *checker) checkACMEDNS(d *ACMEDNS) {
	const path = "tls.acme.dns"
	checkServer := func(at, server string) {
		if _, problem := parseAddress(server, true); problem != "" {
			k.fault(at, "%s is not the address of a DNS server: write host and port, such as ns1.example.com:53", quote(server))
		}
	}
	for i, server := range d.CheckServers {
		checkServer(fmt.Sprintf("%s.check_servers[%d]", path, i), server)
	}
	updates := d.Nameserver != "" || d.KeyName != "" || d.KeySecret != ""
	switch {
	case len(d.Command) > 0 && updates:
		k.fault(path+".command", "a command uses no nameserver, key_name or key_secret: remove them, or the command")
	case len(d.Command) > 0:
		k.checkProgram(path+".command", d.Command[0])
	case d.Nameserver == "":
		k.fault(path+".nameserver", "is missing: write nameserver, key_name and key_secret for dynamic updates, or a command")
	default:
		checkServer(path+".nameserver", d.Nameserver)
		if d.KeyName == "" {
			k.fault(path+".key_name", "is missing: write the name that the TSIG key has at the name server")
		}
		if key, err := base64.StdEncoding.DecodeString(string(d.KeySecret)); err != nil || len(key) == 0 {
			k.fault(path+".key_secret", "is missing or not base64: write only the TSIG key's secret, without the rest of its file")
		}
	}
}

// warnOfACME finds fleets whose gateways can't share their certificates.
func (c *Config) warnOfACME(warn warnFunc) {
	const outcome = "so each gateway orders its own certificates and can't answer the challenges of the others"
	shared := c.Control.Backend() != "file"
	switch {
	case !c.TLS.ACME.Enabled:
	case !shared && c.Cluster.Enabled:
		warn("tls.acme.enabled", "the cluster has no control store, %s: set control.members, control.etcd or control.postgres", outcome)
	case shared && len(c.Control.Keys()) == 0 && len(c.Cluster.ClusterKeys()) == 0:
		warn("tls.acme.enabled", "there is no key to encrypt certificates in the control store, %s: set control.seal_keys to a key from weir keygen", outcome)
	}
}

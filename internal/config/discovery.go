package config

import (
	"cmp"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// Discovery says where a pool's endpoints come from.
type Discovery struct {
	Kubernetes *KubernetesDiscovery `yaml:"kubernetes" doc:"discovers the ready pods of a Service from its EndpointSlices"`
	SRV        *SRVDiscovery        `yaml:"srv" doc:"discovers endpoints from DNS SRV records, including their priorities and weights"`
}

// KubernetesDiscovery names a Service, and the API server that knows it.
type KubernetesDiscovery struct {
	Service   string `yaml:"service" required:"true" doc:"name of the Service"`
	Namespace string `yaml:"namespace" doc:"namespace of the Service; default: the gateway's namespace, or the default namespace if api_server is set"`
	Port      string `yaml:"port" doc:"Service port name, or the port number that the pods listen on; default: the Service's only port"`
	Family    string `yaml:"family" default:"auto" enum:"auto,ipv4,ipv6" doc:"address family to use for dual-stack pods; 'auto' uses IPv4 unless this machine has only IPv6"`
	APIServer string `yaml:"api_server" doc:"Kubernetes API server URL, for a gateway outside the cluster; default: the pod's own cluster and service account"`
	TokenFile string `yaml:"token_file" doc:"file containing a bearer token for api_server; the file is read for each request"`
	CA        string `yaml:"ca" doc:"CA certificates (PEM file) used to verify api_server; default: the system roots"`
	Cert      string `yaml:"cert" doc:"client certificate for api_server (PEM file); requires the 'key' setting"`
	Key       string `yaml:"key" doc:"private key (PEM file) for the certificate in 'cert'"`
}

// SRVDiscovery names a set of SRV records.
type SRVDiscovery struct {
	Name       string   `yaml:"name" required:"true" doc:"SRV record name, such as _http._tcp.api.example.com or api.service.consul"`
	Nameserver string   `yaml:"nameserver" doc:"IP:port of the DNS server to query, such as 127.0.0.1:8600 for Consul; default: the system resolver"`
	Refresh    Duration `yaml:"refresh" default:"5s" min:"100ms" max:"1h" doc:"time between lookups; a shorter interval detects changes sooner but sends more queries"`
}

// kubernetesName matches the names of Services, namespaces and ports.
var kubernetesName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (k *checker) checkDiscovery(d *Discovery, path string) {
	switch {
	case d.Kubernetes != nil && d.SRV != nil:
		k.fault(path+".srv", "discovery can use `kubernetes` or `srv`, but not both: remove one")
	case d.Kubernetes != nil:
		k.checkService(d.Kubernetes, path+".kubernetes")
		k.checkAPIServer(d.Kubernetes, path+".kubernetes")
	case d.SRV != nil:
		k.checkSRV(d.SRV, path+".srv")
	default:
		k.fault(path, "has no source; set `kubernetes: {service: api}`, or `srv: {name: _http._tcp.api.example.com}`")
	}
}

func (k *checker) checkService(d *KubernetesDiscovery, path string) {
	const form = "up to 63 lowercase letters, digits and -"
	if d.Service != "" && !kubernetesName.MatchString(d.Service) {
		k.fault(path+".service", "%s is not a valid Service name: use %s; `namespace` and `port` have their own keys", quote(d.Service), form)
	}
	if d.Namespace != "" && !kubernetesName.MatchString(d.Namespace) {
		k.fault(path+".namespace", "%s is not a valid namespace: use %s", quote(d.Namespace), form)
	}
	number, err := strconv.ParseUint(d.Port, 10, 16)
	isNumber := err == nil && number > 0
	isName := kubernetesName.MatchString(d.Port) && !isDigits(d.Port)
	if d.Port != "" && !isNumber && !isName {
		k.fault(path+".port", "%s is not a valid port: use a port name from the Service, such as http, or a number from 1 to 65535", quote(d.Port))
	}
}

func (k *checker) checkAPIServer(d *KubernetesDiscovery, path string) {
	at := path + ".api_server"
	hasCredentials := cmp.Or(d.TokenFile, d.CA, d.Cert, d.Key) != ""
	// No message quotes the URL, which may hold a password.
	switch u, err := url.Parse(d.APIServer); {
	case d.APIServer == "" && hasCredentials:
		k.fault(at, "is missing, but `token_file`, `ca`, `cert` and `key` require it: set `api_server`, or remove those keys if the gateway runs in a pod")
	case d.APIServer == "":
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", strings.ContainsAny(d.APIServer, "@?#"):
		k.fault(at, "is not a valid API server URL: use a value such as https://10.0.0.1:6443")
	case u.Scheme == "http" && hasCredentials:
		k.fault(at, "`token_file`, `ca`, `cert` and `key` need TLS: use https://")
	}
	for _, file := range []string{d.CA, d.Cert, d.Key, d.TokenFile} {
		k.c.source.noteNamed(file)
	}
	k.checkRoots(path+".ca", d.CA)
	k.checkPair(path+".cert", d.Cert, path+".key", d.Key)
	if d.TokenFile != "" && !k.c.source.renewal {
		_, problem := readBounded(d.TokenFile, maxPEM)
		k.report(path+".token_file", problem)
	}
}

func (k *checker) checkSRV(d *SRVDiscovery, path string) {
	if _, err := netip.ParseAddr(d.Name); d.Name != "" && (err == nil || !isHost(d.Name)) {
		k.fault(path+".name", "%s is not a valid DNS name: use a value such as _http._tcp.api.example.com, without a port", quote(d.Name))
	}
	if server, err := netip.ParseAddrPort(d.Nameserver); d.Nameserver != "" && (err != nil || server.Port() == 0) {
		k.fault(path+".nameserver", "%s is not a valid IP:port: use a value such as 127.0.0.1:8600", quote(d.Nameserver))
	}
}

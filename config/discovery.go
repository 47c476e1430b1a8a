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
	Kubernetes *KubernetesDiscovery `yaml:"kubernetes" doc:"the ready pods of a Service, from its EndpointSlices"`
	SRV        *SRVDiscovery        `yaml:"srv" doc:"DNS SRV records, with their priorities and weights"`
}

// KubernetesDiscovery names a Service, and the API server that knows it.
type KubernetesDiscovery struct {
	Service   string `yaml:"service" required:"true" doc:"name of the Service"`
	Namespace string `yaml:"namespace" doc:"default: the gateway's own; with api_server, the namespace default"`
	Port      string `yaml:"port" doc:"name of a port of the Service, or the number that its pods listen on; default: its only port"`
	Family    string `yaml:"family" default:"auto" enum:"auto,ipv4,ipv6" doc:"which address of dual-stack pods is used. auto: IPv4, unless this machine has only IPv6"`
	APIServer string `yaml:"api_server" doc:"URL, for a gateway outside the cluster; default: the pod's own cluster, with its service account"`
	TokenFile string `yaml:"token_file" doc:"file with a bearer token for api_server; it is read for each request"`
	CA        string `yaml:"ca" doc:"PEM file to verify api_server with; default: the system's roots"`
	Cert      string `yaml:"cert" doc:"PEM file; with key: the client certificate for api_server"`
	Key       string `yaml:"key" doc:"PEM file"`
}

// SRVDiscovery names a set of SRV records.
type SRVDiscovery struct {
	Name       string   `yaml:"name" required:"true" doc:"such as _http._tcp.api.example.com or api.service.consul"`
	Nameserver string   `yaml:"nameserver" doc:"IP:port of the DNS server to ask, such as Consul's 127.0.0.1:8600; default: the system's"`
	Refresh    Duration `yaml:"refresh" default:"5s" min:"100ms" max:"1h" doc:"time between look-ups; shorter follows changes sooner, but sends more queries"`
}

// kubernetesName matches the names of Services, namespaces and ports.
var kubernetesName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (k *checker) checkDiscovery(d *Discovery, path string) {
	switch {
	case d.Kubernetes != nil && d.SRV != nil:
		k.fault(path+".srv", "a pool is discovered by kubernetes or by srv, not both: remove one")
	case d.Kubernetes != nil:
		k.checkService(d.Kubernetes, path+".kubernetes")
		k.checkAPIServer(d.Kubernetes, path+".kubernetes")
	case d.SRV != nil:
		k.checkSRV(d.SRV, path+".srv")
	default:
		k.fault(path, "names no source: write kubernetes: {service: api}, or srv: {name: _http._tcp.api.example.com}")
	}
}

func (k *checker) checkService(d *KubernetesDiscovery, path string) {
	const form = "up to 63 small letters, digits and -"
	if d.Service != "" && !kubernetesName.MatchString(d.Service) {
		k.fault(path+".service", "%s is not the name of a Service: write %s; namespace and port have their own keys", quote(d.Service), form)
	}
	if d.Namespace != "" && !kubernetesName.MatchString(d.Namespace) {
		k.fault(path+".namespace", "%s is not the name of a namespace: write %s", quote(d.Namespace), form)
	}
	number, err := strconv.ParseUint(d.Port, 10, 16)
	isNumber := err == nil && number > 0
	isName := kubernetesName.MatchString(d.Port) && !isDigits(d.Port)
	if d.Port != "" && !isNumber && !isName {
		k.fault(path+".port", "%s is not a port: write its name in the Service, such as http, or a number from 1 to 65535", quote(d.Port))
	}
}

func (k *checker) checkAPIServer(d *KubernetesDiscovery, path string) {
	at := path + ".api_server"
	hasCredentials := cmp.Or(d.TokenFile, d.CA, d.Cert, d.Key) != ""
	// No message quotes the URL, which may hold a password.
	switch u, err := url.Parse(d.APIServer); {
	case d.APIServer == "" && hasCredentials:
		k.fault(at, "is missing: token_file, ca, cert and key apply only to it. In a pod, remove them")
	case d.APIServer == "":
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", strings.ContainsAny(d.APIServer, "@?#"):
		k.fault(at, "is not the URL of an API server: write for example https://10.0.0.1:6443")
	case u.Scheme == "http" && hasCredentials:
		k.fault(at, "token_file, ca, cert and key need TLS: write https://")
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
		k.fault(path+".name", "%s is not a DNS name: write for example _http._tcp.api.example.com, without a port", quote(d.Name))
	}
	if server, err := netip.ParseAddrPort(d.Nameserver); d.Nameserver != "" && (err != nil || server.Port() == 0) {
		k.fault(path+".nameserver", "%s is not IP:port: write for example 127.0.0.1:8600", quote(d.Nameserver))
	}
}

package listeners

import (
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/app/component"
	"weir/internal/app/listeners/acmestore"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/control"
	"weir/internal/control/seal"
	"weir/internal/telemetry"
	"weir/tls"
)

// Certificates is the component that holds what the listeners serve. It must be the last to prepare, because new
// certificates can't be undone. It is safe for concurrent use.
type Certificates struct {
	component.Base
	process component.Process
	store   atomic.Pointer[tls.Store] // nil while no listener speaks TLS
	shared  *acmestore.Store
	secrets acmeSecrets                   // the active ones; only Prepare uses them
	conf    atomic.Pointer[config.Config] // It is the last one that was prepared.

	endStore func() // Only commits call endStore, which ends the store's background work.

	control  *control.Store
	began    time.Time
	wasReady atomic.Bool
}

// NewCertificates returns the component, without certificates.
func NewCertificates(p component.Process) *Certificates {
	return &Certificates{process: p, began: time.Now()}
}

// ShareThrough names the control store. Call it before Prepare.
func (c *Certificates) ShareThrough(s *control.Store) {
	c.control = s
	c.shared = acmestore.New(s)
}

// Start takes the fleet's certificates before the first handshake, if the control store has been read by then.
func (c *Certificates) Start(context.Context) error {
	c.wasReady.Store(!c.awaitsStore())
	return nil
}

// Unready says that a gateway which has just started may lack certificates that its fleet has, or returns "".
// It never waits for an order, because a load balancer sends the authority's challenge only to a ready gateway.
func (c *Certificates) Unready() string {
	if !c.wasReady.Load() && c.awaitsStore() {
		return "the fleet's certificates have not been loaded from the control store yet"
	}
	c.wasReady.Store(true)
	return ""
}

// storeTimeout is how long a gateway stays unready for the control store. After that, it orders its certificates alone.
const storeTimeout = 30 * time.Second

// awaitsStore loads the fleet's certificates, and reports whether the control store may still supply a missing one.
func (c *Certificates) awaitsStore() bool {
	confirmed, _ := c.control.Confirmed() // This comes first, so that LoadShared sees the confirmed state.
	s := c.store.Load()
	isMissing := s != nil && s.LoadShared()
	return isMissing && confirmed.IsZero() && time.Since(c.began) < storeTimeout
}

// Run implements component.Component.
func (c *Certificates) Run(ctx context.Context) { c.shared.Run(ctx) }

// CheckCertificates reports why the certificates of conf can't be loaded.
func CheckCertificates(conf *config.Config) error {
	if !servesTLS(conf) {
		return nil
	}
	_, err := tls.NewStore(tlsOptions(conf, slog.New(slog.DiscardHandler)))
	return err
}

// Prepare loads the certificates, all or none. They are served at once.
func (c *Certificates) Prepare(conf *config.Config) (change component.Change, err error) {
	if !servesTLS(conf) {
		c.conf.Store(conf)
		change.Commit = c.dropStore
		return change, nil
	}
	o := tlsOptions(conf, c.process.Log)
	if was := c.conf.Load(); was != nil {
		keepFormerAddresses(o.Listeners, was, conf)
	}
	keys := seal.New(slices.Concat(conf.Control.Keys(), conf.Cluster.ClusterKeys())...)
	if o.ACME.Enabled && keys != nil && conf.Control.Backend() != "file" {
		o.ACME.Shared = c.shared
	}
	secrets := acmeSecretsOf(&conf.TLS.ACME)
	previous := c.shared.SwapKeys(keys)
	if !conf.IsRenewal() || secrets != c.secrets { // certificates follow their files by themselves
		if change, err = c.load(o); err != nil {
			c.shared.SwapKeys(previous)
			return change, err
		}
	}
	c.secrets = secrets
	c.conf.Store(conf)
	if o.ACME.Shared != nil {
		c.shared.Reseal()
	}
	return change, nil
}

// keepFormerAddresses gives the former address of each moved listener the settings of its new one. That socket accepts
// connections until the commit, and their handshakes would otherwise fail.
func keepFormerAddresses(byAddress map[string]tls.ListenerOptions, was, now *config.Config) {
	for _, old := range was.Listeners {
		i := slices.IndexFunc(now.Listeners, func(l config.Listener) bool { return l.Name == old.Name && l.TLS })
		if i >= 0 && !hasAddress(now, old.Address) {
			byAddress[old.Address] = byAddress[now.Listeners[i].Address]
		}
	}
}

// acmeSecrets are the ACME settings that can change without a reload, because they follow their files.
type acmeSecrets struct{ tsigKey, eabKey config.Secret }

func acmeSecretsOf(acme *config.ACME) (s acmeSecrets) {
	if acme.DNS != nil {
		s.tsigKey = acme.DNS.KeySecret
	}
	if acme.EAB != nil {
		s.eabKey = acme.EAB.HMACKey
	}
	return s
}

func (c *Certificates) load(o tls.Options) (change component.Change, err error) {
	if s := c.store.Load(); s != nil {
		return change, s.Reload(o)
	}
	s, err := tls.NewStore(o)
	if err != nil {
		return change, err
	}
	c.store.Store(s)
	change.Commit = func() {
		var life context.Context
		life, c.endStore = context.WithCancel(c.process.Life)
		c.process.Tasks.Go(func() { s.Run(life) })
	}
	return change, nil
}

// dropStore stops following the certificates of the last TLS listener, whose files may now be deleted.
func (c *Certificates) dropStore() {
	if c.endStore != nil {
		c.endStore()
	}
	c.store.Store(nil)
}

// Observe implements component.Component.
func (c *Certificates) Observe(s *telemetry.Sources) { s.Certificates = c.Expiries }

// Served describes the certificates. ok is false if no listener speaks TLS.
func (c *Certificates) Served() (all []tls.CertInfo, ok bool) {
	s := c.store.Load()
	if s == nil {
		return nil, false
	}
	return s.Certificates(), true
}

// ACMEFailure says why the last order for a domain failed, or returns "".
func (c *Certificates) ACMEFailure(domain string) string {
	if s := c.store.Load(); s != nil {
		return s.ACMEFailure(domain)
	}
	return ""
}

// Warnings names the certificates from ACME that could not be saved, shared or replaced, and the hosts without a certificate.
func (c *Certificates) Warnings() []string {
	s, conf := c.store.Load(), c.conf.Load()
	if s == nil || conf == nil {
		return nil
	}
	var names []string // A file may have been replaced since conf was loaded.
	for _, cert := range s.Certificates() {
		if !cert.OnlyVirtualHosts {
			names = append(names, cert.Names...)
		}
	}
	return append(s.ACMEWarnings(), lint.UncoveredHostWarnings(conf, names)...)
}

// Expiries returns when each certificate expires.
func (c *Certificates) Expiries() (all []telemetry.CertExpiry) {
	served, _ := c.Served()
	for _, cert := range served {
		name := cert.File
		if name == "" && len(cert.Names) > 0 {
			name = cert.Names[0]
		}
		all = append(all, telemetry.CertExpiry{Name: name, NotAfter: cert.NotAfter, Lifetime: cert.Lifetime})
	}
	return all
}

// HTTP01 returns the response to an ACME challenge, if path is one.
func (c *Certificates) HTTP01(path, host string) ([]byte, bool) {
	if s := c.store.Load(); s != nil {
		return s.HTTP01(path, host)
	}
	return nil, false
}

func servesTLS(conf *config.Config) bool {
	return slices.ContainsFunc(conf.Listeners, func(l config.Listener) bool { return l.TLS })
}

var clientAuthModes = map[string]tls.ClientAuth{"request": tls.Request, "require": tls.Require, "unverified": tls.Unverified}

func listenerOptions(conf *config.Config, l *config.Listener) tls.ListenerOptions {
	clients := conf.TLS.ClientAuthOf(l)
	o := tls.ListenerOptions{ClientAuth: clientAuthModes[clients.Mode], ClientCA: clients.CA}
	if l.VirtualHosts == nil {
		return o
	}
	o.VirtualHosts = make([]tls.VirtualHost, len(*l.VirtualHosts))
	for i, h := range *l.VirtualHosts {
		o.VirtualHosts[i] = tls.VirtualHost{Host: h.Host, Certificates: pairsOf(h.Certificates)}
	}
	return o
}

func pairsOf(certificates []config.Certificate) (all []tls.Pair) {
	for _, c := range certificates {
		all = append(all, tls.Pair{Cert: c.Cert, Key: c.Key})
	}
	return all
}

func tlsOptions(conf *config.Config, log *slog.Logger) tls.Options {
	o := tls.Options{Log: log, Certificates: pairsOf(conf.TLS.Certificates), Listeners: map[string]tls.ListenerOptions{}}
	if conf.TLS.MinVersion == "1.3" {
		o.MinVersion = cryptotls.VersionTLS13
	}
	for i := range conf.Listeners {
		if l := &conf.Listeners[i]; l.TLS {
			o.Listeners[l.Address] = listenerOptions(conf, l) // A socket keeps its address when a reload renames its listener.
		}
	}
	if acme := conf.TLS.ACME; acme.Enabled {
		o.ACME = tls.ACMEOptions{
			Enabled:    true,
			Email:      acme.Email,
			Domains:    acme.Domains,
			Directory:  acme.Directory,
			CAFile:     cmp.Or(acme.CA, acme.CAFile),
			Cert:       acme.Cert,
			Key:        acme.Key,
			ServerName: acme.ServerName,
			Generation: acme.Generation,
		}
		if eab := acme.EAB; eab != nil {
			o.ACME.EABKeyID = eab.KeyID
			o.ACME.EABKey = eab.Key()
		}
		if dns := acme.DNS; dns != nil {
			o.ACME.DNS = &tls.DNSOptions{
				Nameserver:   dns.Nameserver,
				KeyName:      dns.KeyName,
				KeySecret:    string(dns.KeySecret),
				KeyAlgorithm: dns.KeyAlgorithm,
				Command:      dns.Command,
				CheckServers: dns.CheckServers,
				Timeout:      dns.Timeout,
			}
		}
		if conf.Node.DataDir != "" {
			o.ACME.CacheDir = filepath.Join(conf.Node.DataDir, "acme")
		}
	}
	return o
}

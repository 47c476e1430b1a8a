package tls

import (
	"cmp"
	"context"
	stdtls "crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"weir/internal/remote/outbound"
	"weir/tls/dns01"
)

// maxOrders is how many orders a gateway makes at once.
const maxOrders = 4

// acmeClient obtains and renews the certificates of its domains, never from a handshake. A nil client has no domains.
type acmeClient struct {
	o   ACMEOptions
	log *slog.Logger
	net *cancelTransport
	end context.CancelFunc // ends all calls to the authority
	dns *dns01.Publisher   // nil without DNS-01

	dir   cacheDir
	alone memoryStore
	store SharedStore // o.Shared, or else alone

	// These maps are by domain, and never change.
	keepers map[string]*keeper
	interim map[string]*issued // is served until the keeper has a certificate, as after a wildcard was added

	places      chan struct{} // holds a token for each order in progress
	registering sync.Mutex
}

// openAuthority returns former if the options are unchanged, or else a new client with the certificates that its cache
// holds. It makes no call over the network.
func openAuthority(o ACMEOptions, log *slog.Logger, former *acmeClient) (*acmeClient, error) {
	secure, err := outbound.TLSConfig(outbound.TLSOptions{
		CA:         o.CAFile,
		Cert:       o.Cert,
		Key:        o.Key,
		ServerName: o.ServerName,
		Log:        log,
	})
	if err != nil {
		return nil, fmt.Errorf("acme %w", err)
	}
	if former != nil && former.o.equal(o) {
		return former, nil
	}
	transport := outbound.NewTransport(&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		ForceAttemptHTTP2:   true,
		TLSHandshakeTimeout: callTimeout,
		IdleConnTimeout:     time.Minute,
	}, secure)
	if o.CacheDir != "" {
		if err := checkCacheDir(o.CacheDir); err != nil {
			return nil, err
		}
	}
	life, end := context.WithCancel(context.Background())
	a := &acmeClient{
		o:       o,
		log:     log,
		net:     &cancelTransport{base: transport, life: life},
		end:     end,
		dir:     cacheDir{path: o.CacheDir},
		store:   o.Shared,
		keepers: map[string]*keeper{},
		interim: map[string]*issued{},
		places:  make(chan struct{}, maxOrders),
	}
	if a.store == nil {
		a.store = &a.alone
	}
	if o.DNS != nil {
		a.dns = dns01.New(*o.DNS, log)
	}
	for _, domain := range o.Domains {
		if a.keepers[domain] == nil {
			a.addKeeper(subjectOf(domain, o.Domains), former)
		}
	}
	for _, name := range a.dir.list() { // a wildcard may have replaced these names
		if k := a.keepers[wildcardOf(name)]; k != nil && k.current.Load() == nil {
			a.interim[name] = a.stored(subject{name})
		}
	}
	return a, nil
}

// addKeeper loads the best certificates that are at hand for a subject. former may be nil.
func (a *acmeClient) addKeeper(names subject, former *acmeClient) {
	k := &keeper{acmeClient: a, certCopies: &certCopies{owner: a, names: names}, reloaded: make(chan struct{}, 1)}
	k.adopt(a.stored(names))
	if cert := former.issuedFor(names[0]); cert != nil { // it may not have been saved
		k.adopt(parseIssued(cert.text, names, cert.source))
	}
	if k.current.Load() == nil {
		k.adopt(a.stored(subject{names.base(), "*." + names.base()}))
	}
	for _, domain := range names {
		a.keepers[domain] = k
		if k.current.Load() == nil {
			a.interim[domain] = a.stored(subject{domain})
		}
	}
}

// wildcardOf returns the wildcard that covers a host name, or "".
func wildcardOf(name string) string {
	if dot := strings.IndexByte(name, '.'); dot > 0 {
		return "*" + name[dot:]
	}
	return ""
}

// has reports whether one of the domains covers a host name.
func (a *acmeClient) has(name string) bool {
	return a != nil && (a.keepers[name] != nil || a.keepers[wildcardOf(name)] != nil)
}

// only returns a domain of the only certificate, or "" if there are none or several.
func (a *acmeClient) only() string {
	if a == nil || len(a.o.Domains) != len(a.keepers[a.o.Domains[0]].names) {
		return ""
	}
	return a.o.Domains[0]
}

// issuedFor returns the certificate of one of the domains, or nil.
func (a *acmeClient) issuedFor(domain string) *issued {
	if a == nil || a.keepers[domain] == nil {
		return nil
	}
	return cmp.Or(a.keepers[domain].current.Load(), a.interim[domain])
}

// certificate returns what is served for a host name, or nil.
func (a *acmeClient) certificate(name string) *stdtls.Certificate {
	cert := a.issuedFor(name)
	if cert.left() <= 0 {
		cert = cmp.Or(a.issuedFor(wildcardOf(name)), cert, a.interim[name])
	}
	if cert == nil {
		return nil
	}
	return &cert.Certificate
}

// noteFiles tells each keeper which file covers its name.
func (a *acmeClient) noteFiles(files *names) {
	for _, k := range a.keepers {
		k.file.Store(cmp.Or(files.find(&stdtls.ClientHelloInfo{ServerName: k.names[0]})...))
	}
}

// retryNow retries the failed orders.
func (a *acmeClient) retryNow() {
	for domain, k := range a.keepers {
		if failure, _ := k.failure.Load().(string); failure != "" && domain == k.names[0] {
			select {
			case k.reloaded <- struct{}{}:
			default:
			}
		}
	}
}

// run keeps all certificates until ctx ends, and leaves no goroutine behind. An order in progress is given up. A client that
// has run does not run again.
func (a *acmeClient) run(ctx context.Context, t timing) {
	stop := context.AfterFunc(ctx, a.end)
	defer stop()
	var wg sync.WaitGroup
	for domain, k := range a.keepers {
		if domain == k.names[0] {
			wg.Go(func() { k.run(ctx, t) })
		}
	}
	wg.Wait()
	a.net.base.CloseIdleConnections()
}

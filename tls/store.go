package tls

import (
	"crypto/rand"
	stdtls "crypto/tls"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/internal/files/filewatch"
)

// view is all that a handshake needs. It is immutable, but for the keys in tickets, which crypto/tls guards, and
// the certificates of acme, which arrive when they are obtained.
type view struct {
	o         Options
	pairs     []*pair // the common certificates
	names     *names
	hostPairs map[Pair]*pair      // the certificates of all virtual hosts
	clientCAs map[string]clientCA // by file
	acme      *acmeClient         // nil if off

	frontends map[string]*frontend // by listener
	closed    *frontend            // refuses every handshake

	tickets                       *stdtls.Config // holds the ticket keys
	refusal, refusalH3, challenge *stdtls.Config
}

// Store holds certificates, ticket keys and the client CA. It is safe for concurrent use, and handshakes don't lock it.
type Store struct {
	view   atomic.Pointer[view]
	timing timing

	watcher     *filewatch.Watcher // of the view's files
	changedACME chan struct{}      // tells Run of a change of view; capacity 1

	mu   sync.Mutex // one change at a time
	keys [][32]byte // ticket keys, current first

	// These are the digests of the files that were refused, so that each is reported once.
	bad          map[pairUse]digest
	badClientCAs map[string]digest
}

// pairUse tells a common certificate from a virtual host's in the same files. Only the former needs names.
type pairUse struct {
	files      Pair
	needsNames bool
}

// NewStore loads o's files and cached ACME certificates, creating the cache directory if needed. Background work starts with
// [Store.Run]. Errors name the file or option and how to fix it.
func NewStore(o Options) (*Store, error) {
	s := &Store{watcher: filewatch.New(), changedACME: make(chan struct{}, 1), timing: defaultTiming}
	s.keys = [][32]byte{newTicketKey()}
	if err := s.Reload(o); err != nil {
		return nil, err
	}
	return s, nil
}

// Reload applies o to new handshakes, or changes nothing on error. Session tickets stay valid unless the client authentication mode
// or CA changed.
func (s *Store) Reload(o Options) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.view.Load()
	v, err := load(o, old)
	if err != nil {
		return err
	}
	if old != nil && old.acme != nil && old.acme != v.acme {
		old.acme.end()
	}
	if v.acme != nil {
		v.acme.retryNow()
	}
	s.bad = map[pairUse]digest{}
	s.badClientCAs = map[string]digest{}
	s.installLocked(v)
	s.watcher.Set(v.files()...)
	select {
	case s.changedACME <- struct{}{}:
	default:
	}
	return nil
}

// load builds the view of o. It reuses old's ACME client if the ACME options are unchanged, and has no other effect.
func load(o Options, old *view) (*view, error) {
	o, err := o.normalize()
	if err != nil {
		return nil, err
	}
	if old == nil {
		old = &view{}
	}
	v := &view{o: o, hostPairs: map[Pair]*pair{}, clientCAs: map[string]clientCA{}}
	for _, files := range o.Certificates {
		p, err := loadPair(files, nil, true)
		if err != nil {
			return nil, err
		}
		v.pairs = append(v.pairs, p)
	}
	for _, l := range o.allListeners() {
		if err := v.loadListener(l, old); err != nil {
			return nil, err
		}
	}
	if o.ACME.Enabled {
		if v.acme, err = openAuthority(o.ACME, o.Log, old.acme); err != nil {
			return nil, err
		}
	}
	v.configure()
	return v, nil
}

// loadListener reads the files of a listener that v doesn't have yet.
func (v *view) loadListener(o ListenerOptions, old *view) (err error) {
	for _, h := range o.VirtualHosts {
		for _, files := range h.Certificates {
			if v.hostPairs[files] != nil {
				continue
			}
			if v.hostPairs[files], err = loadPair(files, old.hostPairs[files], false); err != nil {
				return err
			}
		}
	}
	if _, isLoaded := v.clientCAs[o.ClientCA]; !isLoaded && o.ClientAuth != None && o.ClientCA != "" {
		v.clientCAs[o.ClientCA], err = loadClientCA(o.ClientCA)
	}
	return err
}

// installLocked makes v the active view.
func (s *Store) installLocked(v *view) {
	v.tickets.SetSessionTicketKeys(s.keys)
	if v.acme != nil {
		v.acme.noteFiles(v.names)
	}
	s.view.Store(v)
}

// rotate makes a new ticket key the current one and keeps the one before it.
func (s *Store) rotate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = [][32]byte{newTicketKey(), s.keys[0]}
	s.view.Load().tickets.SetSessionTicketKeys(s.keys)
}

func newTicketKey() (k [32]byte) {
	_, _ = rand.Read(k[:]) // never fails
	return k
}

// Certificates lists the certificates in use: the common files, the other files of virtual hosts, and then the ACME domains that
// have one.
func (s *Store) Certificates() []CertInfo {
	v := s.view.Load()
	out := make([]CertInfo, 0, len(v.pairs)+len(v.o.ACME.Domains))
	isListed := map[string]bool{}
	for _, p := range v.pairs {
		out = append(out, p.info())
		isListed[p.files.Cert] = true
	}
	byFile := func(a, b Pair) int { return strings.Compare(a.Cert, b.Cert) }
	for _, files := range slices.SortedFunc(maps.Keys(v.hostPairs), byFile) {
		if !isListed[files.Cert] {
			info := v.hostPairs[files].info()
			info.OnlyVirtualHosts = true
			out = append(out, info)
			isListed[files.Cert] = true
		}
	}
	for _, d := range v.o.ACME.Domains {
		if c := v.acme.issuedFor(d); c != nil {
			out = append(out, CertInfo{Names: []string{d}, NotAfter: c.Leaf.NotAfter, Source: "acme", Lifetime: c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)})
		}
	}
	return out
}

// HTTP01 returns the response to an ACME HTTP-01 challenge, or false if path and host match none. It reads at most one small file.
func (s *Store) HTTP01(path, host string) (body []byte, ok bool) {
	return s.view.Load().acme.http01(path, host)
}

// LoadShared takes the ACME certificates that are missing or expired from the shared store, without waiting for [Store.Run].
// It reports whether some are still missing. Without a shared store, it returns false.
func (s *Store) LoadShared() (missing bool) {
	a := s.view.Load().acme
	if a == nil || a.o.Shared == nil {
		return false
	}
	for _, k := range a.keepers {
		if k.current.Load().left() <= 0 {
			k.load()
			missing = missing || k.current.Load().left() <= 0
		}
	}
	return missing
}

package tls

import (
	"crypto/rand"
	"crypto/sha256"
	stdtls "crypto/tls"
	"crypto/x509"
	"sync"
	"sync/atomic"

	"weir/internal/filewatch"
)

// view is all that a handshake needs. It is immutable, but for the ticket keys in server, which crypto/tls guards, and
// the certificates of acme, which arrive when they are obtained.
type view struct {
	o           Options
	pairs       []*pair
	names       *names
	clientSum   digest // of the client CA file's text
	clientRoots *x509.CertPool
	acme        *acmeClient // nil if off

	server, refusal, challenge *stdtls.Config
	serverH2                   *stdtls.Config // server, with h2
	serverH3, refusalH3        *stdtls.Config // for QUIC
}

// Store holds certificates, ticket keys and the client CA. It is safe for concurrent use, and handshakes don't lock it.
type Store struct {
	view   atomic.Pointer[view]
	timing timing

	watcher     *filewatch.Watcher // of the view's files
	changedACME chan struct{}      // tells Run of a change of view; capacity 1

	mu   sync.Mutex // one change at a time
	keys [][32]byte // ticket keys, current first
	bad  map[Pair]digest
	// badClientCA is the digest of a client CA file that was refused, so that it is reported once.
	badClientCA digest
}

// NewStore loads o's files and cached ACME certificates, creating the cache directory if needed. Background work starts with
// [Store.Run]. Errors name the file or option and how to fix it.
func NewStore(o Options) (*Store, error) {
	s := &Store{watcher: filewatch.New(), changedACME: make(chan struct{}, 1), timing: defaultTiming, bad: map[Pair]digest{}}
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
	clear(s.bad)
	s.badClientCA = digest{}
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
	v := &view{o: o}
	for _, files := range o.Certificates {
		cert, key, sum, err := readPair(files)
		if err != nil {
			return nil, err
		}
		p, err := parsePair(files, cert, key, sum)
		if err != nil {
			return nil, err
		}
		v.pairs = append(v.pairs, p)
	}
	if err := v.loadClientCA(); err != nil {
		return nil, err
	}
	if o.ACME.Enabled {
		var former *acmeClient
		if old != nil {
			former = old.acme
		}
		if v.acme, err = openAuthority(o.ACME, o.Log, former); err != nil {
			return nil, err
		}
	}
	v.configure()
	return v, nil
}

func (v *view) loadClientCA() error {
	if v.o.ClientAuth == None {
		return nil
	}
	text, err := filewatch.Read("client CA", v.o.ClientCA)
	if err != nil {
		return err
	}
	v.clientSum = sha256.Sum256(text)
	v.clientRoots, err = ParseRoots("client CA", v.o.ClientCA, text)
	return err
}

// installLocked puts v in force with the ticket keys that are due to it.
func (s *Store) installLocked(v *view) {
	old := s.view.Load()
	if old == nil || old.o.ClientAuth != v.o.ClientAuth || old.clientSum != v.clientSum {
		s.keys = [][32]byte{newTicketKey()}
	}
	v.setTicketKeys(s.keys)
	s.view.Store(v)
}

// rotate makes a new ticket key the current one and keeps the one before it.
func (s *Store) rotate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = [][32]byte{newTicketKey(), s.keys[0]}
	s.view.Load().setTicketKeys(s.keys)
}

func (v *view) setTicketKeys(keys [][32]byte) {
	v.server.SetSessionTicketKeys(keys)
	v.serverH2.SetSessionTicketKeys(keys)
}

func newTicketKey() (k [32]byte) {
	_, _ = rand.Read(k[:]) // never fails
	return k
}

// Certificates lists the certificates in use: files first, then the ACME domains that have one.
func (s *Store) Certificates() []CertInfo {
	v := s.view.Load()
	out := make([]CertInfo, 0, len(v.pairs)+len(v.o.ACME.Domains))
	for _, p := range v.pairs {
		out = append(out, p.info())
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

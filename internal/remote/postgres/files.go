package postgres

import (
	"errors"
	"strings"
	"sync"
)

// lastUsable keeps the hosts of each connection string as they were when its files could last be used.
type lastUsable struct {
	mu    sync.Mutex
	byDSN map[string][]*host
}

// usable serves the whole process, because [Target] must not change with a file either.
var usable lastUsable

// maxUsable bounds the strings that are kept. Check puts those in use back.
const maxUsable = 256

// parse reads a connection string with its certificates and password file. If one of them has become unusable, it
// returns the previous result. The caller may change the hosts.
func (l *lastUsable) parse(dsn string) ([]*host, error) {
	hosts, err := parse(dsn)
	if err == nil {
		l.keep(dsn, hosts)
	} else if hosts = l.kept(dsn); hosts == nil {
		return nil, err
	}
	copies := make([]*host, len(hosts))
	for i, h := range hosts {
		copies[i] = &host{Config: h.Copy(), address: h.address, shuffle: h.shuffle}
	}
	return copies, nil
}

func (l *lastUsable) keep(dsn string, hosts []*host) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byDSN == nil || len(l.byDSN) >= maxUsable {
		l.byDSN = map[string][]*host{}
	}
	l.byDSN[dsn] = hosts
}

func (l *lastUsable) kept(dsn string) []*host {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byDSN[dsn]
}

// Check returns why a connection string cannot be used with its files as they are now. Its errors do not quote the string.
func Check(dsn string) error {
	hosts, err := parse(dsn)
	if err == nil {
		usable.keep(dsn, hosts)
	}
	return err
}

// unusableFile explains pgconn's errors about the content of a file, for which it has no types. It returns nil for others.
func unusableFile(reason string) error {
	switch {
	case strings.Contains(reason, "unable to add CA"):
		return errors.New("the sslrootcert file contains no usable certificate")
	case strings.Contains(reason, "decode sslkey"), strings.Contains(reason, "unable to load cert"):
		return errors.New("the sslcert and sslkey files are not a valid certificate and key pair")
	}
	return nil
}

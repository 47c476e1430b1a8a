package tls

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"
)

// certCopies keeps the best certificate of a subject in memory, in the cache directory and in the shared store. So each of the
// three repairs the others. Only one goroutine may write the copies; any may call load and read the atomic fields.
type certCopies struct {
	owner   *acmeClient
	names   subject
	current atomic.Pointer[issued]
	warning atomic.Value // why a copy is missing, as a string
}

// sharedName names a certificate in the shared store. It depends on the source, so that a gateway which tries a staging
// authority doesn't affect the others.
func sharedName(names subject, source string) string {
	return fmt.Sprintf("certificate/%s/%.4x", names.file(), sha256.Sum256([]byte(source)))
}

// stored returns the better one of the certificates in the cache directory and the shared store, or nil.
func (a *acmeClient) stored(names subject) *issued {
	source := a.o.source()
	own := parseIssued(a.dir.read(names.file()), names, a.o.directory())
	if shared := parseIssued(a.store.Get(sharedName(names, source)), names, source); shared.replaces(own, source) {
		return shared
	}
	return own
}

// adopt serves cert if it is better than the current one, and reports whether it is.
func (c *certCopies) adopt(cert *issued) bool {
	for {
		current := c.current.Load()
		if !cert.replaces(current, c.owner.o.source()) {
			return false
		}
		if c.current.CompareAndSwap(current, cert) {
			return true
		}
	}
}

// load adopts what another gateway has stored.
func (c *certCopies) load() {
	if cert := c.owner.stored(c.names); c.adopt(cert) {
		c.owner.log.Info("loaded a certificate from another gateway", "domain", c.names.String(), "not_after", cert.Leaf.NotAfter)
	}
}

// untilDue returns the time until the certificate must be ordered.
func (c *certCopies) untilDue() time.Duration {
	cert := c.current.Load()
	if cert == nil || cert.source != c.owner.o.source() {
		return 0
	}
	return cert.left() - cert.renewalPeriod()
}

// synchronize makes the copies equal, and reports whether it has succeeded.
func (c *certCopies) synchronize(ctx context.Context) bool {
	warning := ""
	if cert := c.current.Load(); cert == nil || !c.isSaved(cert) || !c.isShared(cert) {
		c.load()
		warning = c.write(ctx)
	}
	if previous, _ := c.warning.Swap(warning).(string); previous == "" && warning != "" && ctx.Err() == nil {
		c.owner.log.Warn("an ACME certificate is in use but could not be stored", "warning", warning)
	}
	return warning == ""
}

func (c *certCopies) isSaved(cert *issued) bool { return c.owner.dir.read(c.names.file()) == cert.text }

func (c *certCopies) isShared(cert *issued) bool {
	return c.owner.store.Get(sharedName(c.names, c.owner.o.source())) == cert.text
}

// write stores the current certificate where it is missing, and returns a warning if it can't.
func (c *certCopies) write(ctx context.Context) (warning string) {
	cert := c.current.Load()
	if cert.left() <= 0 {
		return ""
	}
	if !c.isSaved(cert) {
		if err := c.owner.dir.write(c.names.file(), cert.text); err != nil {
			warning = fmt.Sprintf("the certificate for %s is not saved, so a restart may lose it: %v", c.names, err)
		}
	}
	if cert.source == c.owner.o.source() && !c.isShared(cert) {
		if err := c.share(ctx, cert); err != nil {
			warning = fmt.Sprintf("the certificate for %s is not shared with the other gateways: %v", c.names, err)
		}
	}
	return warning
}

func (c *certCopies) share(ctx context.Context, cert *issued) error {
	a := c.owner
	if a.dir.read(accountFile) != "" { // a CAA record may name the account, so it must outlive this disk too
		if _, err := a.accountKey(ctx, a.store); err != nil {
			return err
		}
	}
	return a.store.Update(ctx, sharedName(c.names, cert.source), func(old string) (string, error) {
		if cert.replaces(parseIssued(old, c.names, cert.source), cert.source) {
			return cert.text, nil
		}
		return old, nil
	})
}

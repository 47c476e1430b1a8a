package tls

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"weir/internal/base/backoff"
	"weir/tls/dns01"
)

// The challenge types.
const (
	challengeDNS  = "dns-01"
	challengeALPN = "tls-alpn-01"
	challengeHTTP = "http-01"
)

const (
	// spreadDelay lets a proof reach every gateway, even one that has missed the shared store's notification.
	spreadDelay = 3 * time.Second
	// authorityTimeout bounds the wait for a validation, and the wait for the certificate.
	authorityTimeout = 5 * time.Minute
	maxCommonName    = 64
)

// order is one attempt to obtain a certificate (RFC 8555, section 7.4).
type order struct {
	*acmeClient
	client *acme.Client
	lease  *orderLease
	names  subject

	oneChallenge bool // whether to give up after the first failed validation
}

// obtain returns a new certificate.
func (o *order) obtain(ctx context.Context) (*issued, error) {
	o.withdraw(ctx, o.lease.previous.proofs)
	if err := o.signIn(ctx, o.client, o.lease.store); err != nil {
		return nil, err
	}
	placed, err := o.authorize(ctx)
	if err != nil {
		return nil, err
	}
	return o.finalize(ctx, placed)
}

// challengeTypes returns the types that can validate the names.
func (o *order) challengeTypes() (kinds []string) {
	if o.dns != nil {
		kinds = append(kinds, challengeDNS)
	}
	if !o.names.hasWildcard() {
		kinds = append(kinds, challengeALPN, challengeHTTP)
	}
	return kinds
}

// authorize tries the challenge types in turn, and returns the validated order. It starts with the type that last worked, or
// with the one after the last failure. Each needs a new order at the authority, because a failed challenge is final.
func (o *order) authorize(ctx context.Context) (*acme.Order, error) {
	kinds := o.challengeTypes()
	history := loadHistory(o.lease.store, &o.dir, o.names)
	maps.DeleteFunc(history.Failures, func(kind, _ string) bool { return !slices.Contains(kinds, kind) })
	toTry := history.ordered(kinds)
	if o.oneChallenge {
		toTry = toTry[:1]
	}
	for failed, kind := range toTry {
		placed, err := o.client.AuthorizeOrder(ctx, acme.DomainIDs(o.names...))
		if err == nil {
			err = o.prove(ctx, placed, kind)
		}
		failure, isUnproven := errors.AsType[challengeError](err)
		refusal, isRefused := errors.AsType[*acme.Error](err)
		isLimited := isRefused && isRateLimit(refusal)
		switch {
		case err == nil:
			history = challengeHistory{First: kind}
			history.save(ctx, o.lease.store, &o.dir, o.names)
			return placed, nil
		case ctx.Err() != nil: // A shutdown says nothing about the challenge.
			return nil, err
		case isUnproven:
			if failed == 0 {
				history.Orders++
			}
			history.fail(failure, kinds)
			history.save(ctx, o.lease.store, &o.dir, o.names)
		case failed > 0, isLimited && history.err() != nil: // Earlier failures have probably caused the limit.
			return nil, interruptedError{validations: history.err(), cause: err}
		default:
			return nil, err
		}
	}
	return nil, history.err()
}

// prove has all pending authorizations validated. It publishes their proofs together, because a name and its wildcard share one
// DNS name, which resolvers cache.
func (o *order) prove(ctx context.Context, placed *acme.Order, kind string) error {
	var all proofs
	pending := map[string]*acme.Challenge{} // by the authorization's URL
	for _, url := range placed.AuthzURLs {
		authorization, err := o.client.GetAuthorization(ctx, url)
		if err != nil {
			return err
		}
		if authorization.Status == acme.StatusValid {
			continue
		}
		i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == kind && isToken(c.Token) })
		if i < 0 {
			return challengeError{kind, errors.New("the CA does not offer this challenge")}
		}
		pending[url] = authorization.Challenges[i]
		if err := o.addProof(ctx, &all, pending[url]); err != nil {
			return err
		}
	}
	if len(pending) == 0 {
		return nil
	}
	defer o.withdraw(ctx, all)
	if err := o.publish(ctx, all); err != nil {
		return err
	}
	return o.validate(ctx, pending)
}

func (o *order) addProof(ctx context.Context, p *proofs, c *acme.Challenge) error {
	switch c.Type {
	case challengeDNS:
		value, err := o.client.DNS01ChallengeRecord(c.Token)
		p.Records = append(p.Records, dns01.Record{Name: o.dns.RecordName(ctx, o.names.base()), Value: value})
		return err
	case challengeALPN:
		cert, err := o.client.TLSALPN01ChallengeCert(c.Token, o.names.base())
		if err == nil {
			p.ALPN, err = encodePEM(cert.PrivateKey, cert.Certificate)
		}
		return err
	default:
		response, err := o.client.HTTP01ChallengeResponse(c.Token)
		p.Token = c.Token
		p.Response = response
		return err
	}
}

// publish returns once the authority can find the proofs.
func (o *order) publish(ctx context.Context, p proofs) error {
	if err := o.lease.write(ctx, func(s *orderState) { s.proofs = p }); err != nil {
		return storeError{err}
	}
	for name, text := range p.files(o.names.base()) {
		_ = o.dir.write(name, text) // this gateway responds from the order
	}
	if p.Records != nil {
		if err := o.dns.Publish(ctx, p.Records); err != nil {
			return challengeError{challengeDNS, err}
		}
	} else if o.lease.store == o.o.Shared {
		backoff.Sleep(ctx, spreadDelay)
	}
	return ctx.Err()
}

// withdraw removes the proofs that are outside the order's state.
func (o *order) withdraw(ctx context.Context, p proofs) {
	for name := range p.files(o.names.base()) {
		o.dir.remove(name)
	}
	if o.dns != nil {
		ctx, cancel := withGrace(ctx)
		defer cancel()
		o.dns.Remove(ctx, p.Records)
	}
}

func (o *order) validate(ctx context.Context, pending map[string]*acme.Challenge) error {
	ctx, cancel := context.WithTimeout(ctx, authorityTimeout)
	defer cancel()
	for _, c := range pending {
		if c.Status != acme.StatusPending { // the gateway that had the order before has accepted it
			continue
		}
		if _, err := o.client.Accept(ctx, c); err != nil {
			return err
		}
	}
	for url, c := range pending {
		_, err := o.client.WaitAuthorization(ctx, url)
		if errors.As(err, new(*acme.AuthorizationError)) || err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return challengeError{c.Type, err}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finalize has the certificate issued, for a new key.
func (o *order) finalize(ctx context.Context, placed *acme.Order) (*issued, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	request := &x509.CertificateRequest{DNSNames: o.names}
	if len(o.names[0]) <= maxCommonName {
		request.Subject.CommonName = o.names[0]
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, request, key)
	if err != nil {
		return nil, err
	}
	chain, err := o.issue(ctx, placed, csr)
	if err != nil {
		return nil, err
	}
	text, err := encodePEM(key, chain)
	if err != nil {
		return nil, err
	}
	if cert := parseIssued(text, o.names, o.o.source()); cert != nil {
		return cert, nil
	}
	return nil, errUnusable
}

// issue sends the certificate request, and returns the chain. After an error the authority may have issued the certificate
// all the same, and a second one would count against its limits. So issue keeps asking for it during an outage.
func (o *order) issue(ctx context.Context, placed *acme.Order, csr []byte) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, authorityTimeout)
	defer cancel()
	if _, err := o.client.WaitOrder(ctx, placed.URI); err != nil {
		return nil, err
	}
	chain, _, cause := o.client.CreateOrderCert(ctx, placed.FinalizeURL, csr, true)
	if cause == nil {
		return chain, nil
	}
	retry := backoff.Backoff{Min: firstOutageRetry, Max: lastOutageRetry}
	for {
		chain, err := o.download(ctx, placed)
		switch {
		case err == nil:
			return chain, nil
		case ctx.Err() == nil && !explainOrder(err).outage:
			return nil, cause
		case !backoff.Sleep(ctx, retry.Next()):
			return nil, fmt.Errorf("%w: %w", errUndelivered, cause)
		}
	}
}

func (o *order) download(ctx context.Context, placed *acme.Order) ([][]byte, error) {
	final, err := o.client.WaitOrder(ctx, placed.URI)
	if err != nil {
		return nil, err
	}
	if final.CertURL == "" {
		return nil, errors.New("the ACME order has no certificate")
	}
	return o.client.FetchCert(ctx, final.CertURL, true)
}

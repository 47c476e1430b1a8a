package tls

import (
	stdtls "crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

const storeAdvice = "ordering a certificate requires the control store: see `weir control status`"

var (
	errUnusable    = errors.New("the new certificate is missing a requested domain, or is already due for renewal")
	errUndelivered = errors.New("the certificate was requested but not delivered")
)

// storeError is a failure of the shared store.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

// challengeError is the failure of one challenge type, after which another may succeed.
type challengeError struct {
	kind  string
	cause error
}

func (e challengeError) Error() string { return e.kind + ": " + e.cause.Error() }

// bindingError is the failure to create an account that needs an external account binding.
type bindingError struct{ error }

func (e bindingError) Unwrap() error { return e.error }

// interruptedError ended an order after failed validations, which are what the operator has to fix.
type interruptedError struct {
	validations error
	cause       error
}

func (e interruptedError) Unwrap() error { return e.cause }

func (e interruptedError) Error() string { return e.validations.Error() + "; then " + e.cause.Error() }

// orderFailure explains why an order failed.
type orderFailure struct {
	advice     string
	outage     bool          // the authority is unreachable or broken, so the order may soon succeed
	responded  bool          // with a 5xx
	unproven   bool          // whether a validation failed
	retryAfter time.Duration // what a rate limit asks for
}

func explainOrder(err error) orderFailure {
	if interrupted, ok := errors.AsType[interruptedError](err); ok {
		failure := explainOrder(interrupted.cause)
		failure.advice += "; before that, validation failed: " + explainOrder(interrupted.validations).advice
		return failure
	}
	refusal, refused := errors.AsType[*acme.Error](err)
	call, unanswered := errors.AsType[*url.Error](err)
	challenge, unproven := errors.AsType[challengeError](err)
	switch {
	case errors.As(err, new(storeError)):
		return orderFailure{advice: storeAdvice, outage: true, responded: true}
	case errors.Is(err, errUnusable):
		return orderFailure{advice: "check this machine's clock"}
	case errors.Is(err, errUndelivered): // it may have been issued, so the next order waits as after a refusal
		return orderFailure{advice: "check the CA's status, and this machine's connection to the CA"}
	case challenge.kind == challengeDNS:
		return orderFailure{advice: "check tls.acme.dns, and that the CA can see the zone's TXT records", unproven: true}
	case refused && isRateLimit(refusal):
		wait, _ := acme.RateLimit(refusal)
		return orderFailure{advice: "the CA's rate limit was reached", retryAfter: min(wait, maxRateLimit)}
	case refused && refusal.StatusCode >= http.StatusInternalServerError:
		advice := fmt.Sprintf("the CA returned status %d", refusal.StatusCode)
		return orderFailure{advice: advice, outage: true, responded: true}
	case refused && errors.As(err, new(bindingError)):
		return orderFailure{advice: "the CA did not create an account: set tls.acme.eab to a valid, unused key from the CA, and check tls.acme.email"}
	case refused:
		return orderFailure{advice: "the CA rejected the request: check tls.acme.directory, tls.acme.email and tls.acme.domains"}
	case unanswered:
		return orderFailure{advice: explainCall(call), outage: true}
	case errors.As(err, new(*acme.OrderError)), unproven:
		return orderFailure{advice: "check that the domain's DNS points to this gateway and that port 80 or 443 is reachable", unproven: true}
	}
	return orderFailure{advice: "the order failed: check that tls.acme.directory is an ACME directory"}
}

func isRateLimit(refusal *acme.Error) bool {
	_, limited := acme.RateLimit(refusal)
	return limited || refusal.StatusCode == http.StatusTooManyRequests
}

func explainCall(err *url.Error) string {
	switch {
	case errors.As(err, new(*net.DNSError)):
		return "the CA's host name cannot be resolved: check tls.acme.directory and this machine's resolver"
	case errors.As(err, new(*stdtls.CertificateVerificationError)):
		return "the CA's certificate is not trusted: check tls.acme.ca and tls.acme.server_name"
	case errors.As(err, new(stdtls.RecordHeaderError)):
		return "the CA does not speak TLS: check tls.acme.directory"
	case err.Timeout():
		return "the CA did not respond in time: check that this machine can connect to it"
	}
	return "the CA cannot be reached: check tls.acme.directory, and that this machine can connect to it"
}

// ACMEFailure says why the last order for a domain failed, and what to check. It is empty if none has, or after a success.
func (s *Store) ACMEFailure(domain string) string {
	a := s.view.Load().acme
	domain = strings.ToLower(domain)
	if a == nil || a.keepers[domain] == nil {
		return ""
	}
	text, _ := a.keepers[domain].failure.Load().(string)
	return text
}

// ACMEWarnings names the certificates that are served but could not be saved, shared or replaced, with the cause.
func (s *Store) ACMEWarnings() (all []string) {
	v := s.view.Load()
	for _, domain := range v.o.ACME.Domains {
		k := v.acme.keepers[domain]
		if domain != k.names[0] {
			continue
		}
		if text, _ := k.warning.Load().(string); text != "" {
			all = append(all, text)
		}
		if failure := s.ACMEFailure(domain); failure != "" && k.current.Load() != nil {
			all = append(all, fmt.Sprintf("the certificate for %s could not be replaced: %s", k.names, failure))
		}
	}
	return all
}

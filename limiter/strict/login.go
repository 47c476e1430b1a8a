package strict

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"weir/internal/base/system"
	"weir/internal/remote/outbound"
)

// dial connects to a server, and verifies its certificate against the address that was dialed.
func (s *Store) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	o := &redis.Options{DialTimeout: s.patience()}
	if s.config.TLS != nil {
		o.TLSConfig = outbound.ForHost(s.config.TLS, addr)
	}
	conn, err := redis.NewDialer(o)(ctx, network, addr)
	if secure, ok := conn.(*tls.Conn); ok && err == nil {
		return watchedTLS{secure}, nil
	}
	return conn, err
}

// withTLSHint adds the setting that may mend a failed connection.
func (s *Store) withTLSHint(err error) error {
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || system.IsReset(err)
	var hint string
	switch {
	case s.config.TLS == nil && hungUp:
		hint = "if this Redis server expects TLS, set redis.tls to true"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		hint = "set redis.ca to the certificate file of the CA that signed the server's certificate"
	case errors.As(err, new(x509.HostnameError)):
		hint = "set redis.server_name to a name in the server's certificate"
	case strings.Contains(err.Error(), "tls: certificate required"): // crypto/tls exports no type for an alert
		hint = "set redis.cert and redis.key"
	case hungUp && s.config.TLS.GetClientCertificate == nil && len(s.config.TLS.Certificates) == 0: // a reset can overtake that alert
		hint = "if this Redis server requires a client certificate, set redis.cert and redis.key"
	default:
		return err
	}
	return fmt.Errorf("%w: %s", err, hint)
}

// hasAlternatives reports whether there is more than one password to try. go-redis logs in with just one, in fewer
// round trips.
func (c *Config) hasAlternatives() bool {
	return c.Password != "" && (c.SavedPassword != "" || c.PreviousPassword != "")
}

// login authenticates a new connection with the first password that the server accepts.
func (s *Store) login(ctx context.Context, conn *redis.Conn) error {
	c := &s.config
	auth := func(password string) error {
		if c.Username == "" {
			return conn.Auth(ctx, password).Err()
		}
		return conn.AuthACL(ctx, c.Username, password).Err()
	}
	_, err := s.password.Login(func(password string) error {
		err := auth(password)
		if password == c.Password && c.SavedPassword != "" && isWrongPassword(err) {
			err = auth(c.SavedPassword)
			s.savedWorks.Store(err == nil)
		}
		if err != nil && strings.Contains(err.Error(), "without any password configured") {
			return nil // as with HELLO, by which go-redis logs in
		}
		return err
	}, isWrongPassword)
	return err
}

// loginUnlessOpenSentinel is login for connections that may go to a sentinel. One that asks for no login gets no password.
func (s *Store) loginUnlessOpenSentinel(ctx context.Context, conn *redis.Conn) error {
	hello := redis.NewMapStringInterfaceCmd(ctx, "hello", 2)
	if conn.Process(ctx, hello) == nil && hello.Val()["mode"] == "sentinel" {
		return nil
	}
	return s.login(ctx, conn)
}

func isWrongPassword(err error) bool { return refusal(err) == noLogin }

// retryPassword offers the password again while only the previous one works.
func (s *Store) retryPassword() {
	v := s.view.Load()
	if v == nil || !s.password.UsesPrevious() || !s.password.Due(s.config.PreviousPassword) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.patience())
	defer cancel()
	o := s.options(v.nodes[0].addr)
	o.Dialer = v.nodes[0].client.Options().Dialer // asks the sentinels, if there are any
	o.ReadTimeout = s.patience()
	client := redis.NewClient(o)
	_ = client.Ping(ctx).Err() // login records the outcome
	_ = client.Close()
}

// AcceptedPassword returns the password that last worked, for the PreviousPassword of the Store that replaces s.
func (s *Store) AcceptedPassword() string {
	if !s.config.hasAlternatives() {
		return s.config.Password
	}
	accepted := s.password.Accepted()
	if accepted == s.config.Password && s.savedWorks.Load() {
		return s.config.SavedPassword
	}
	return accepted
}

// UsesPreviousPassword reports whether Redis refuses Password and accepts PreviousPassword.
func (s *Store) UsesPreviousPassword() bool { return s.password.UsesPrevious() }

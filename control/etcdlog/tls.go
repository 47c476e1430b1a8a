package etcdlog

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"os"

	"weir/internal/pemfile"
)

func (o Options) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	config, err := o.loadTLS()
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: config}
	return dialer.DialContext(ctx, network, address)
}

func (o Options) loadTLS() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.CA != "" {
		data, err := os.ReadFile(o.CA)
		if err != nil {
			return nil, err
		}
		roots, err := pemfile.Certificates(pemfile.File{Name: o.CA, Data: data})
		if err != nil {
			return nil, err
		}
		config.RootCAs = roots.Pool()
	}
	if o.Cert != "" {
		cert, certErr := os.ReadFile(o.Cert)
		key, keyErr := os.ReadFile(o.Key)
		pair, _, err := pemfile.KeyPair(pemfile.File{Name: o.Cert, Data: cert}, pemfile.File{Name: o.Key, Data: key})
		if err := cmp.Or(certErr, keyErr, err); err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	return config, nil
}

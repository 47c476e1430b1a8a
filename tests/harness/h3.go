package harness

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

// H3Rig is a gateway whose listener has a certificate for a.test, in front of one endpoint.
type H3Rig struct {
	*Weir
	CA *Authority
}

// H3Config takes more keys of the listener.
const H3Config = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web", tls: true, %s}]
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
trusted_proxies: [127.0.0.1/32]
dimensions: [{name: cn, from: "cert:cn", default: nobody}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: limited, match: {path: /limited}, pool: up}
  - {name: all, pool: up, via: true, request: {set: [{name: x-cn, value: "${cn}"}]}}
policies: [{name: once, routes: [limited], limit: 1, window: 1h}]
`

func (r *H3Rig) Reload(listener string) (int, string) {
	r.WriteConfig(fmt.Sprintf(H3Config, listener))
	return r.Admin("POST", "/api/v1/config/reload", "")
}

func (r *H3Rig) MustReload(listener string) {
	r.T.Helper()
	if status, answer := r.Reload(listener); status != 200 {
		r.T.Fatalf("reload with %s: %d %s", listener, status, answer)
	}
}

// Gtlsclient requests a path with ngtcp2's client, and returns its log and the body.
func (r *H3Rig) Gtlsclient(path string, flags ...string) (log string, body []byte) {
	host, port, _ := net.SplitHostPort(r.Addr("web"))
	dir := r.T.TempDir()
	ctx, cancel := context.WithTimeout(r.T.Context(), Patience(2*time.Minute))
	defer cancel()
	flags = append(flags, "--no-quic-dump", "--no-http-dump", "--exit-on-all-streams-close", "--download="+dir)
	out, err := exec.CommandContext(ctx, "gtlsclient", append(flags, host, port, "https://a.test"+path)...).CombinedOutput()
	if err != nil {
		r.T.Errorf("gtlsclient %s: %v\n%s", path, err, out)
	}
	body, _ = os.ReadFile(filepath.Join(dir, filepath.Base(path)))
	return string(out), body
}

func (r *H3Rig) ClientTLS() *tls.Config {
	return &tls.Config{RootCAs: r.CA.Pool, ServerName: "a.test", NextProtos: []string{"h3"}}
}

func (r *H3Rig) DialQUIC(conf *tls.Config) (*quic.Conn, error) {
	c, err := quic.DialAddr(r.T.Context(), r.Addr("web"), conf, &quic.Config{HandshakeIdleTimeout: 30 * time.Second})
	if err == nil {
		r.T.Cleanup(func() { c.CloseWithError(0x100, "") })
	}
	return c, err
}

// Connect returns a client of one QUIC connection, which never retries.
func (r *H3Rig) Connect() (*http.Client, *quic.Conn) {
	r.T.Helper()
	c, err := r.DialQUIC(r.ClientTLS())
	if err != nil {
		r.T.Fatal(err)
	}
	return H3Client(c), c
}

func H3Client(c *quic.Conn) *http.Client {
	return &http.Client{Transport: new(http3.Transport).NewClientConn(c), Timeout: time.Minute}
}

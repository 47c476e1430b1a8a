package discovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/internal/outbound"
	"weir/internal/printable"
	"weir/internal/textfile"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

	maxToken   = 1 << 20
	maxRefusal = 4 << 10 // bytes that are read of an error response

	connectTimeout = 5 * time.Second
	answerTimeout  = 10 * time.Second // for a response's header, and for the answer to a ping
)

// apiClient sends requests to a Kubernetes API server. It is not safe for concurrent use.
type apiClient struct {
	server    string // URL; empty if the gateway is not in a pod and has none
	namespace string // the pod's own, if known
	tokenFile string
	inPod     bool
	tls       outbound.TLSOptions
	transport *outbound.Transport // made for the first request
}

func newAPIClient(o KubernetesOptions, accountDir string) *apiClient {
	c := &apiClient{server: strings.TrimSuffix(o.APIServer, "/"), tokenFile: o.TokenFile, tls: o.TLS}
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	if c.server != "" || host == "" {
		return c
	}
	c.inPod = true
	c.server = "https://" + net.JoinHostPort(host, cmp.Or(os.Getenv("KUBERNETES_SERVICE_PORT"), "443"))
	c.tokenFile = filepath.Join(accountDir, "token")
	c.tls.CA = filepath.Join(accountDir, "ca.crt")
	c.namespace, _ = readLine(filepath.Join(accountDir, "namespace")) // the token is missing too then, which get reports
	return c
}

func readLine(path string) (string, error) {
	data, err := textfile.ReadFile(path, maxToken)
	if err != nil {
		return "", err
	}
	return textfile.Secret(string(data))
}

// get returns a response with status 200, or an error. It reads the token each time, because Kubernetes rotates it.
func (c *apiClient) get(ctx context.Context, path string) (*http.Response, error) {
	if c.server == "" {
		return nil, errors.New("this gateway is not running in a pod: set `api_server`, `ca` and `token_file`")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.server+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("User-Agent", "weir")
	if c.tokenFile != "" {
		token, err := readLine(c.tokenFile)
		if err != nil && c.inPod {
			return nil, fmt.Errorf("reading the service account's token: %w; set automountServiceAccountToken to true in the pod spec", err)
		} else if err != nil {
			return nil, fmt.Errorf("reading the token: %w", err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if err := c.prepareTransport(); err != nil {
		return nil, err
	}
	response, err := c.transport.RoundTrip(request) // follows no redirect, so the token goes nowhere else
	if err != nil {
		return nil, fmt.Errorf("connecting to the API server %s: %w", c.server, err)
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		return nil, readRefusal(response)
	}
	return response, nil
}

func (c *apiClient) prepareTransport() error {
	if c.transport != nil {
		return nil
	}
	secure, err := outbound.TLSConfig(c.tls)
	if err != nil {
		return err
	}
	c.transport = outbound.NewTransport(&http.Transport{
		DialContext:           (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout:   connectTimeout,
		ResponseHeaderTimeout: answerTimeout,
		ForceAttemptHTTP2:     true,
		// A watch is silent while nothing changes. Only pings tell that from a server that is gone.
		HTTP2: &http.HTTP2Config{SendPingTimeout: answerTimeout, PingTimeout: answerTimeout},
	}, secure)
	return nil
}

func (c *apiClient) close() {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}

// refusal is a response of the API server with a status other than 200.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("the API server returned %d (%s)", r.status, r.message)
}

func readRefusal(response *http.Response) error {
	var body struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(response.Body, maxRefusal)).Decode(&body) // a proxy's error has none
	return &refusal{response.StatusCode, printable.Text(cmp.Or(body.Message, http.StatusText(response.StatusCode)))}
}

// statusOf returns the HTTP status of a refusal, or 0 for any other error.
func statusOf(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status
	}
	return 0
}

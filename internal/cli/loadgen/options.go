package loadgen

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/net/http/httpguts"
)

// Defaults for Options.
const (
	DefaultRate         = 100
	DefaultDuration     = 10 * time.Second
	DefaultTimeout      = 10 * time.Second
	DefaultConnections  = 256
	DefaultKeyHeader    = "X-User-Id"
	DefaultTenantHeader = "X-Tenant"
)

// These bounds limit the memory of a run.
const (
	maxRate        = 10_000_000
	maxDuration    = 24 * time.Hour
	maxConnections = 65_535
	maxTenants     = 10_000
	maxKeys        = 1_000_000
)

// Options describe a load. Only URLs is required.
type Options struct {
	URLs   []string // each gets an equal share of Rate
	Method string   // GET by default, or POST with a Body
	Header http.Header
	Body   []byte
	TLS    *tls.Config

	Rate        float64 // requests per second, over all URLs
	Unpaced     bool    // ignore Rate: each connection sends its next request as soon as it has a response
	Duration    time.Duration
	Timeout     time.Duration // for one request
	Connections int           // the most that are open to each URL

	Tenants      []Tenant // sent in TenantHeader
	TenantHeader string
	Keys         int // per tenant, sent in KeyHeader as user-1 or acme-user-1; 0 sends none
	KeyHeader    string
	Skew         float64 // key n has weight 1/n^Skew: 0 is uniform, 1 is Zipf's law

	// Progress, if set, gets the requests that ended in each full second. Calls don't overlap.
	Progress func(Second)
	// Limits, if set, is called for each URL and caller before the run. The result then has an Allowance.
	Limits LimitsFunc
}

// LimitsFunc returns the limits that apply to a request. It may change the header.
type LimitsFunc func(method, url string, header http.Header) ([]Limit, error)

// Tenant is a group of clients. Its share of the requests is proportional to Weight, which defaults to 1.
type Tenant struct {
	Name   string
	Weight float64
}

func (o Options) withDefaults() Options {
	if len(o.Body) > 0 {
		o.Method = cmp.Or(o.Method, http.MethodPost)
	}
	o.Method = cmp.Or(o.Method, http.MethodGet)
	o.Rate = cmp.Or(o.Rate, DefaultRate)
	o.Duration = cmp.Or(o.Duration, DefaultDuration)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	o.Connections = cmp.Or(o.Connections, DefaultConnections)
	o.KeyHeader = cmp.Or(o.KeyHeader, DefaultKeyHeader)
	o.TenantHeader = cmp.Or(o.TenantHeader, DefaultTenantHeader)
	return o
}

// Check returns the first fault of the options.
func (o Options) Check() error {
	o = o.withDefaults()
	switch {
	case len(o.URLs) == 0:
		return errors.New("specify at least one URL")
	case !(o.Rate > 0 && o.Rate <= maxRate):
		return fmt.Errorf("the rate must be above 0 and at most %d requests per second", maxRate)
	case o.Duration < 0 || o.Duration > maxDuration || o.Timeout < 0:
		return errors.New("the duration must be between 0 and 24h, and the timeout must be above 0")
	case o.Connections < 0 || o.Connections > maxConnections:
		return fmt.Errorf("connections must be between 1 and %d", maxConnections)
	case o.Keys < 0 || o.Keys > maxKeys/max(1, len(o.Tenants)):
		return fmt.Errorf("the total number of keys across all tenants must be between 0 and %d", maxKeys)
	case !httpguts.ValidHeaderFieldName(o.Method):
		return fmt.Errorf("%q is not an HTTP method", o.Method)
	}
	for _, text := range o.URLs {
		if u, err := url.Parse(text); err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
			return fmt.Errorf("%q is not a valid URL: use one such as http://127.0.0.1:8000/path", text)
		}
	}
	return o.checkHeaders()
}

func (o *Options) checkHeaders() error {
	drawn := http.Header{}
	if o.Keys > 0 {
		drawn.Add(o.KeyHeader, "")
	}
	seen := map[string]bool{}
	for _, t := range o.Tenants {
		if t.Name == "" || seen[t.Name] || t.Weight < 0 {
			return fmt.Errorf("tenant %q needs a unique name and a weight above 0", t.Name)
		}
		seen[t.Name] = true
		drawn.Add(o.TenantHeader, t.Name)
	}
	for _, header := range []http.Header{o.Header, drawn} {
		for name, values := range header {
			for _, value := range values {
				if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
					return fmt.Errorf("header %q has an invalid character in its name or value", name)
				}
			}
		}
	}
	return nil
}

package cli

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"weir/internal/cli/loadgen"
	"weir/internal/files/textfile"
	"weir/internal/remote/outbound"
)

// loadFlags are the flags of weir load. Those that need no parsing go straight into options.
type loadFlags struct {
	options                           loadgen.Options
	gw                                apiFlags
	headers                           []string
	rate, body, tenants, distribution string
	tls                               outbound.TLSOptions
	asJSON                            bool
}

func loadCommand() *cobra.Command {
	var f loadFlags
	c := &cobra.Command{
		Use: "load URL...", Short: "Send requests at a constant rate and report how many were admitted", Args: args(cobra.MinimumNArgs(1)),
		Long: `Send requests at a constant rate and report how many were admitted, limited or shed. Multiple URLs share the rate equally.
Latency covers the admitted requests, from their scheduled send time. Requests are not retried. Ctrl-C prints the results so far.
The exit code is 1 if a URL never responded.`,
		Example: `  weir load http://127.0.0.1:8000/ -H "X-Api-Key: abc123"
  weir load http://127.0.0.1:8001/ http://127.0.0.1:8002/ -H "X-Api-Key: abc123" --rate 2000 --duration 30s --admin 127.0.0.1:8081
  weir load http://127.0.0.1:8000/ -H "X-Api-Key: abc123" --tenants acme=8,globex --keys 100 --distribution zipf`,
		RunE: f.run,
	}
	flags, o := c.Flags(), &f.options
	flags.StringVarP(&f.rate, "rate", "r", strconv.Itoa(loadgen.DefaultRate), "total requests per second across all URLs, or max")
	flags.VarP(durationFlag(&o.Duration, loadgen.DefaultDuration), "duration", "d", "how long to send requests")
	flags.Var(durationFlag(&o.Timeout, loadgen.DefaultTimeout), "timeout", "timeout for each request")
	flags.IntVarP(&o.Connections, "connections", "c", loadgen.DefaultConnections, "maximum number of connections per URL")
	flags.StringVarP(&o.Method, "method", "X", "", "request method (default GET, or POST with --body)")
	flags.StringArrayVarP(&f.headers, "header", "H", nil, "request header as 'Name: value'; repeatable")
	flags.StringVar(&f.body, "body", "", "request body, or @FILE")
	flags.StringVar(&f.tenants, "tenants", "", "number of tenants, or tenant names with weights, such as acme=8,globex")
	flags.StringVar(&o.TenantHeader, "tenant-header", loadgen.DefaultTenantHeader, "header that carries the tenant")
	flags.IntVar(&o.Keys, "keys", 0, "number of keys per tenant")
	flags.StringVar(&o.KeyHeader, "key-header", loadgen.DefaultKeyHeader, "header that carries the key")
	flags.StringVar(&f.distribution, "distribution", "uniform", "distribution of keys and numbered tenants: uniform, zipf or zipf:EXPONENT")
	flags.StringVar(&f.tls.CA, "cacert", "", "PEM file with the CA certificates to trust")
	flags.StringVar(&f.tls.Cert, "cert", "", "PEM file with the client certificate")
	flags.StringVar(&f.tls.Key, "key", "", "PEM file with the client certificate's key")
	flags.StringVar(&f.tls.ServerName, "server-name", "", "name to verify in the servers' certificates (default: each URL's host)")
	flags.BoolVarP(&f.tls.Insecure, "insecure", "k", false, "skip TLS certificate verification for the target URLs")
	flags.StringVar(&f.gw.admin, "admin", "", "admin address of a gateway, to compare the results with that gateway's policies")
	flags.StringVar(&f.gw.token, "token", "", "admin token (default $WEIR_TOKEN)")
	f.gw.tlsPrefix = "admin-" // the plain names are for the URLs
	f.gw.addTLS(c)
	jsonFlag(c, &f.asJSON)
	return c
}

func (f *loadFlags) run(cmd *cobra.Command, urls []string) error {
	o := &f.options
	o.URLs = urls
	if err := f.parse(); err != nil {
		return usageError{fmt.Errorf("load: %w", err)}
	}
	if err := f.readFiles(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if f.gw.admin != "" {
		var err error
		if o.Limits, err = gatewayLimits(ctx, &f.gw); err != nil {
			return err
		}
	}
	if !f.asJSON {
		o.Progress = func(s loadgen.Second) {
			fmt.Fprintf(cmd.ErrOrStderr(), "%3d s  %d admitted, %d limited, %d shed, %d other, %d failed\n", s.At+1, s.Admitted, s.Limited, s.Shed, s.Other, s.Failed)
		}
	}
	result, err := loadgen.Run(ctx, *o)
	if err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if f.asJSON {
		err = writeJSON(cmd.OutOrStdout(), result)
	} else {
		err = result.Print(cmd.OutOrStdout())
	}
	for url, g := range result.URLs {
		if g.Sent > 0 && g.Failed == g.Sent {
			err = errors.Join(err, fmt.Errorf("no request to %s got a response", url))
		}
	}
	return err
}

func (f *loadFlags) parse() (err error) {
	o := &f.options
	if o.Duration <= 0 || o.Timeout <= 0 || o.Connections <= 0 {
		return errors.New("--duration, --timeout and --connections must be above 0")
	}
	if o.Unpaced = f.rate == "max"; !o.Unpaced {
		if o.Rate, err = strconv.ParseFloat(strings.TrimSuffix(f.rate, "/s"), 64); err != nil || o.Rate <= 0 {
			return fmt.Errorf("--rate %q: use a number of requests per second above 0, or max", f.rate)
		}
	}
	switch f.distribution {
	case "uniform":
	case "zipf":
		o.Skew = 1
	default:
		if o.Skew, err = strconv.ParseFloat(strings.TrimPrefix(f.distribution, "zipf:"), 64); err != nil || !(o.Skew >= 0 && o.Skew <= 10) {
			return fmt.Errorf("--distribution %q: use uniform, zipf, or zipf:1.5 with an exponent from 0 to 10", f.distribution)
		}
	}
	if o.Tenants, err = loadgen.ParseTenants(f.tenants, o.Skew); err != nil {
		return err
	}
	if o.Header, err = parseHeaders(f.headers); err != nil {
		return err
	}
	return o.Check()
}

// maxLoadBody bounds the file of --body, which is kept in memory.
const maxLoadBody = 256 << 20

func (f *loadFlags) readFiles() (err error) {
	o := &f.options
	o.Body = []byte(f.body)
	if path, ok := strings.CutPrefix(f.body, "@"); ok {
		o.Body, err = textfile.ReadFile(path, maxLoadBody)
		if err != nil {
			return fmt.Errorf("--body: %w", err)
		}
	}
	if o.TLS, err = outbound.TLSConfig(f.tls); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	o.TLS.ClientSessionCache = nil // each connection stands for a new client
	return nil
}

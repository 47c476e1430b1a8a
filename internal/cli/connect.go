package cli

import (
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/files/textfile"
	"weir/internal/remote/outbound"
)

const defaultAdmin = "127.0.0.1:8080"

// accessFlags are what a command presents to a gateway, and what it trusts.
type accessFlags struct {
	token     string
	note      string // goes with every write
	local     bool   // changes are meant for each addressed gateway only
	tls       outbound.TLSOptions
	tlsPrefix string // of the TLS flags' names, in a command that uses the plain names for something else

	command *cobra.Command // prints warnings; may be nil
}

// addTLS adds the TLS flags to a command that has --admin and --token. --key means --cert-key, unless c already has a --key.
func (f *accessFlags) addTLS(c *cobra.Command) {
	f.command = c
	markConnectionFlags(c, "admin", "token")
	add := func(value *string, name, usage string) {
		c.Flags().StringVar(value, f.tlsPrefix+name, "", usage)
		markConnectionFlags(c, f.tlsPrefix+name)
	}
	add(&f.tls.CA, "cacert", "PEM file with the CA certificates to trust for the admin API (default $WEIR_CACERT)")
	add(&f.tls.Cert, "cert", "PEM file with a client certificate for the admin API (default $WEIR_CLIENT_CERT)")
	add(&f.tls.Key, "cert-key", "PEM file with the client certificate's private key (default $WEIR_CLIENT_KEY)")
	add(&f.tls.ServerName, "server-name", "host name to verify in the admin API's certificate (default $WEIR_SERVER_NAME)")
	if c.Flags().Lookup("key") == nil {
		add(&f.tls.Key, "key", "same as --cert-key")
	}
}

func (f *accessFlags) addNote(c *cobra.Command) {
	c.Flags().StringVar(&f.note, "note", "", "reason for the change, shown by weir changes")
}

// addChange adds the flags of a command that changes stored state.
func (f *accessFlags) addChange(c *cobra.Command) {
	f.addNote(c)
	c.Flags().BoolVar(&f.local, "local", false, "change only this gateway, in a cluster that has no shared control store")
}

// tlsOptions returns the TLS flags, with variables in place of those that are not given.
func (f *accessFlags) tlsOptions() outbound.TLSOptions {
	return outbound.TLSOptions{
		CA:         cmp.Or(f.tls.CA, os.Getenv("WEIR_CACERT")),
		Cert:       cmp.Or(f.tls.Cert, os.Getenv("WEIR_CLIENT_CERT")),
		Key:        cmp.Or(f.tls.Key, os.Getenv("WEIR_CLIENT_KEY")),
		ServerName: cmp.Or(f.tls.ServerName, os.Getenv("WEIR_SERVER_NAME")),
	}
}

// apiFlags say how to reach a running gateway's admin API.
type apiFlags struct {
	accessFlags
	admin  string
	client *api.Client // set by connect
	warned bool        // that a change is not durable
}

func (f *apiFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.admin, "admin", usualAdmin(), "admin address of a running gateway; $WEIR_ADMIN changes the default")
	c.Flags().StringVar(&f.token, "token", "", "admin token (default $WEIR_TOKEN)")
	f.addTLS(c)
}

// usualAdmin returns the default of --admin.
func usualAdmin() string { return cmp.Or(os.Getenv("WEIR_ADMIN"), "http://"+defaultAdmin) }

// asksGateway reports whether a command that can also read a configuration file asks a running gateway instead.
// WEIR_ADMIN counts only if the command line names no file and overrides no key.
func asksGateway(cmd *cobra.Command, files ...string) bool {
	return cmd.Flags().Changed("admin") || os.Getenv("WEIR_ADMIN") != "" && !namesConfig(cmd, files...)
}

// namesConfig reports whether the command line names a configuration file, or overrides one of its keys.
func namesConfig(cmd *cobra.Command, files ...string) bool {
	return len(files) > 0 || cmd.Flags().Changed("config") || config.ChangedFlag(cmd.Flags()) != ""
}

// connect returns the client for the gateway that the flags name. It opens no connection.
func (f *apiFlags) connect() (*api.Client, error) {
	if f.client != nil {
		return f.client, nil
	}
	token, err := textfile.Secret(cmp.Or(f.token, os.Getenv("WEIR_TOKEN")))
	if err != nil || strings.ContainsAny(token, "\r\n") {
		return nil, errors.New("the admin token must be one line of text: check --token or WEIR_TOKEN, and make sure the token file is saved as UTF-8")
	}
	client := &api.Client{Address: f.admin, Token: token, Note: f.note, Local: f.local}
	if options := f.tlsOptions(); options != (outbound.TLSOptions{}) && !strings.HasPrefix(client.URL(), "http://") {
		conf, err := outbound.TLSConfig(options)
		if err != nil {
			return nil, fmt.Errorf("configuring TLS for the admin address: %w", err)
		}
		transport := outbound.NewTransport(&http.Transport{Proxy: http.ProxyFromEnvironment}, conf)
		client.HTTP = &http.Client{Transport: transport}
	}
	f.client = client
	return client, nil
}

// singleUseClient returns an HTTP client that uses no proxy and keeps no connection.
func singleUseClient(conf *cryptotls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: conf}}
}

// unreachableError is an error that every other request to the gateway would meet too.
type unreachableError struct{ error }

func (e unreachableError) Unwrap() error { return e.error }

// send is Endpoint.Send to the gateway that f names. Its errors say which flag helps.
func send[In, Out any](ctx context.Context, f *apiFlags, e api.Endpoint[In, Out], request In) (api.Reply[Out], error) {
	client, err := f.connect()
	if err != nil {
		return api.Reply[Out]{}, unreachableError{err}
	}
	reply, err := e.Send(ctx, client, request)
	if e.Method() != http.MethodGet {
		f.warnOnce(reply.Header.Get(api.WarningHeader))
	}
	switch {
	case errors.Is(err, api.ErrAddress):
		return reply, usageError{err}
	case errors.As(err, new(x509.UnknownAuthorityError)):
		err = fmt.Errorf("%w\nto trust a private CA, pass its certificate with --%scacert", err, f.tlsPrefix)
	case errors.As(err, new(x509.HostnameError)):
		err = fmt.Errorf("%w\nset --%sserver-name to a name listed in the certificate", err, f.tlsPrefix)
	case err != nil && strings.Contains(err.Error(), "tls: certificate required"): // crypto/tls exports no type for an alert
		err = fmt.Errorf("%w\npass a client certificate with --%scert and --%[2]scert-key", err, f.tlsPrefix)
	}
	if errors.As(err, new(*api.UnreachableError)) {
		err = unreachableError{err}
	}
	return reply, err
}

// warnOnce prints the first warning about this gateway's changes.
func (f *apiFlags) warnOnce(warning string) {
	if warning != "" && !f.warned && f.command != nil {
		f.warned = true
		f.command.PrintErrln("warning:", oneLine(warning))
	}
}

// call is send for a caller that needs only the decoded response.
func call[In, Out any](ctx context.Context, f *apiFlags, e api.Endpoint[In, Out], request In) (Out, error) {
	reply, err := send(ctx, f, e, request)
	return reply.Value, err
}

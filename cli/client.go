package cli

import (
	"bytes"
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/admin"
	"weir/config"
	"weir/internal/textfile"
)

// apiFlags say how to reach a running gateway's admin API.
type apiFlags struct {
	admin, token string
	note         string       // goes with every write
	client       *http.Client // nil: the default
	unverified   bool         // accept any certificate, and therefore send no token
}

const (
	readTimeout  = 30 * time.Second
	writeTimeout = 65 * time.Second // outlasts the store's 28 s and the admin server's 60 s, so the gateway can report the outcome

	noteUsage = "reason for the change, shown by weir changes"
)

func (f *apiFlags) addNote(c *cobra.Command) { c.Flags().StringVar(&f.note, "note", "", noteUsage) }

func (f *apiFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.admin, "admin", "http://"+defaultAdmin, "admin address of a running gateway")
	c.Flags().StringVar(&f.token, "token", "", "admin token (default $WEIR_TOKEN)")
}

// call sends in as JSON, unless it is nil, and decodes the response into each of out. A problem response becomes the error.
func (f *apiFlags) call(ctx context.Context, method, path string, in any, out ...any) (err error) {
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	a, err := f.send(ctx, method, path, body, nil)
	if err != nil {
		return err
	}
	if a.status == http.StatusNotFound {
		return notFoundError{a.problem()}
	}
	if a.status == http.StatusRequestEntityTooLarge {
		return tooLargeError{a.problem()}
	}
	if a.status >= 300 {
		return a.problem()
	}
	for _, v := range out {
		err = cmp.Or(err, a.decode(v))
	}
	return err
}

// apiResponse is what the admin API at url answered.
type apiResponse struct {
	url, path string
	status    int
	header    http.Header
	body      []byte
	anonymous bool // the request had no token
}

// notFoundError is the problem of a 404 response.
type notFoundError struct{ error }

// tooLargeError is the problem of a 413 response.
type tooLargeError struct{ error }

// unreachableError is an error that whatever else is asked of the gateway would meet too.
type unreachableError struct{ error }

func (e unreachableError) Unwrap() error { return e.error }

// send asks the admin API. A body is JSON, unless header says otherwise.
func (f *apiFlags) send(ctx context.Context, method, path string, body []byte, header http.Header) (*apiResponse, error) {
	if !strings.Contains(f.admin, "://") {
		f.admin = "http://" + f.admin
	}
	timeout := readTimeout
	if method != http.MethodGet {
		timeout = writeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(f.admin, "/")+path, bytes.NewReader(body))
	if err != nil {
		return nil, usageError{err}
	}
	if f.note != "" && method != http.MethodGet {
		query := req.URL.Query()
		query.Set("note", f.note)
		req.URL.RawQuery = query.Encode()
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	maps.Copy(req.Header, header)
	token, err := textfile.Secret(cmp.Or(f.token, os.Getenv("WEIR_TOKEN")))
	if err != nil || strings.ContainsAny(token, "\r\n") {
		return nil, unreachableError{errors.New("the admin token must be one line of text: check --token or WEIR_TOKEN, and save its file as UTF-8")}
	}
	client := cmp.Or(f.client, http.DefaultClient)
	if f.unverified {
		client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &cryptotls.Config{InsecureSkipVerify: true}}}
	} else if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, unreachableError{fmt.Errorf("no gateway answers at %s: %w", f.admin, err)}
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, admin.MaxBackup))
	if err != nil {
		return nil, err
	}
	return &apiResponse{f.admin, path, resp.StatusCode, resp.Header, b, token == ""}, nil
}

// decode reads the answer into out, unless that is nil.
func (a *apiResponse) decode(out any) error {
	if json.Unmarshal(a.body, out) == nil {
		return nil
	}
	return a.foreign()
}

// wantsTLS reports whether this is net/http's answer to clear text at a TLS address.
func (a *apiResponse) wantsTLS() bool {
	return a.status == http.StatusBadRequest && bytes.HasPrefix(a.body, []byte("Client sent an HTTP request to an HTTPS server"))
}

// foreign is the error for an answer that no gateway gives.
func (a *apiResponse) foreign() error {
	return fmt.Errorf("%s is not the admin address of a weir gateway: it answers %s with something else", a.url, a.path)
}

// problem returns what the answer says is wrong, a line for every fault.
func (a *apiResponse) problem() error {
	switch {
	case a.status == http.StatusUnauthorized && a.anonymous:
		return errors.New("this gateway needs a token: pass one of its admin.tokens with --token, or set WEIR_TOKEN")
	case a.wantsTLS():
		return fmt.Errorf("this gateway speaks TLS: use --admin %s", strings.Replace(a.url, "http://", "https://", 1))
	}
	var p struct {
		Detail string
		Faults config.Faults
	}
	switch err := json.Unmarshal(a.body, &p); {
	case err == nil && len(p.Faults) > 0:
		return p.Faults
	case err == nil && p.Detail != "":
		return errors.New(p.Detail)
	}
	return fmt.Errorf("status %d %s", a.status, http.StatusText(a.status))
}

const defaultAdmin = "127.0.0.1:8080"

// fleetFlags say how to reach the admin APIs of several gateways.
type fleetFlags struct {
	admins      []string
	token, note string
}

func (f *fleetFlags) addNote(c *cobra.Command) { c.Flags().StringVar(&f.note, "note", "", noteUsage) }

func (f *fleetFlags) add(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.admins, "admin", []string{"http://127.0.0.1:8080"}, "admin address of a running gateway; repeatable")
	c.Flags().StringVar(&f.token, "token", "", "admin token for all gateways (default $WEIR_TOKEN)")
}

// each calls do for every gateway in turn, with what its lines of output begin with, and returns everything that went wrong.
func (f *fleetFlags) each(do func(api *apiFlags, prefix string) error) error {
	var all failures
	for _, admin := range f.admins {
		prefix := ""
		if len(f.admins) > 1 {
			prefix = admin + "  "
		}
		if err := do(&apiFlags{admin: admin, token: f.token, note: f.note}, prefix); errors.As(err, new(usageError)) {
			return err
		} else if err != nil {
			all.add(admin, err)
		}
	}
	return all.err(len(f.admins))
}

// failures are lines of errors, with the gateways that said it.
type failures struct {
	texts []string
	at    map[string][]string
}

func (f *failures) add(gateway string, err error) {
	if f.at == nil {
		f.at = map[string][]string{}
	}
	for _, text := range strings.Split(err.Error(), "\n") {
		if f.at[text] == nil {
			f.texts = append(f.texts, text)
		}
		f.at[text] = append(f.at[text], gateway)
	}
}

// err returns all failures. What not all of n gateways said is followed by who did.
func (f *failures) err(n int) error {
	var all []error
	for _, text := range f.texts {
		if at := f.at[text]; len(at) < n && !strings.Contains(text, at[0]) {
			text += " (" + strings.Join(at, ", ") + ")"
		}
		all = append(all, errors.New(text))
	}
	return errors.Join(all...)
}

package jwt

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/files/filewatch"
	"weir/internal/files/textfile"
	"weir/internal/remote/outbound"
)

const (
	fetchTimeout = 10 * time.Second
	firstRetry   = time.Second // after a failed fetch; doubles
	lastRetry    = time.Minute // up to this, or the refresh interval if that is shorter
	earlyGap     = time.Second // least time between the starts of two fetches
	maxRedirects = 3
	maxRefusal   = 16 << 10 // bytes that are read of a refusal
)

// source is where public keys come from. One goroutine at a time refreshes it.
type source struct {
	name    string // in logs
	read    func(context.Context) ([]byte, error)
	sum     digest                 // of the active text
	failure atomic.Pointer[string] // why the last refresh failed; nil if it did not
	keys    []key                  // guarded by Verifier.mu

	asked chan struct{}                 // a token waits for a refresh; capacity 1
	next  atomic.Pointer[chan struct{}] // closed at the end of the refresh that starts next
}

func newSource(name string, read func(context.Context) ([]byte, error)) *source {
	s := &source{name: name, read: read, asked: make(chan struct{}, 1)}
	s.next.Store(new(make(chan struct{})))
	return s
}

// lastError returns why the last refresh failed, or "".
func (s *source) lastError() string {
	if failure := s.failure.Load(); failure != nil {
		return *failure
	}
	return ""
}

// Run keeps the keys up to date until ctx ends; it leaves no goroutine behind. Start it once.
func (v *Verifier) Run(ctx context.Context) {
	close(v.started)
	defer close(v.stopped)
	var wg sync.WaitGroup
	if v.o.JWKSFile != "" {
		wg.Go(func() { v.watcher.Run(ctx, func() { v.file.ask() }) })
		wg.Go(func() { v.followFile(ctx) })
	}
	if v.o.JWKSURL != "" {
		wg.Go(func() { v.followURL(ctx) })
	}
	<-ctx.Done()
	wg.Wait()
}

// followURL fetches the URL at once, then every refresh interval, after a failure sooner, and when a token waits for a key.
func (v *Verifier) followURL(ctx context.Context) {
	due := time.Now()
	var last time.Time
	retry := backoff.Backoff{Min: firstRetry, Max: min(lastRetry, v.o.Refresh)}
	asked := v.url.asked // nil once asked for the next fetch, so that a flood of such tokens costs nothing here
	for {
		select {
		case <-ctx.Done():
			return
		case <-asked:
			asked = nil
			if early := last.Add(earlyGap); early.Before(due) {
				due = early
			}
			continue
		case <-time.After(time.Until(due)):
		}
		last = time.Now()
		asked = v.url.asked
		if v.refresh(ctx, v.url) {
			due = last.Add(v.o.Refresh)
			retry.Reset()
			continue
		}
		due = time.Now().Add(max(earlyGap, retry.Next()))
	}
}

// refresh reads a source and activates its keys if they are valid and changed; otherwise all stays as it is. It logs what
// changed: the keys, or that the source began or ceased to fail.
func (v *Verifier) refresh(ctx context.Context, s *source) (ok bool) {
	select {
	case <-s.asked: // this refresh answers it
	default:
	}
	defer close(*s.next.Swap(new(make(chan struct{}))))
	err := v.reload(ctx, s)
	switch {
	case err != nil && ctx.Err() != nil:
		return false // shutting down
	case err != nil:
		v.failures.Add(1)
		if s.failure.Swap(new(err.Error())) == nil {
			v.o.Log.Error("cannot refresh JWT keys, keeping the previous ones", "source", s.name, "error", err)
		}
		return false
	case s.failure.Swap(nil) != nil:
		v.o.Log.Info("JWT keys are available again", "source", s.name)
	}
	return true
}

// reload reads a source and activates its keys if they changed.
func (v *Verifier) reload(ctx context.Context, s *source) error {
	text, err := s.read(ctx)
	if err != nil {
		return err
	}
	sum := digest(sha256.Sum256(text))
	if sum != s.sum {
		keys, skipped, err := parseSet(text)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		s.sum = sum
		if v.install(s, keys) {
			v.logKeys(s.name, len(keys), skipped)
		}
	}
	v.refreshed.Store(v.o.Now().UnixNano())
	return nil
}

// install activates the keys of a source. If they differ from those before, whatever is remembered of tokens ends.
func (v *Verifier) install(s *source, keys []key) (changed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if slices.EqualFunc(s.keys, keys, func(a, b key) bool { return a.print == b.print }) {
		return false
	}
	s.keys = keys
	old := v.ring.Load()
	v.ring.Store(&keyring{generation: old.generation + 1, secrets: old.secrets, keys: slices.Concat(v.file.keys, v.url.keys),
		replaced: make(chan struct{})})
	close(old.replaced)
	return true
}

func (v *Verifier) logKeys(source string, keys int, skipped []error) {
	v.o.Log.Info("JWT keys loaded", "source", source, "keys", keys)
	for _, why := range skipped {
		level := slog.LevelInfo // sets often hold keys for other ends
		if errors.Is(why, errPrivate) {
			level = slog.LevelWarn
		}
		v.o.Log.Log(context.Background(), level, "ignoring an unusable JWT key", "source", source, "error", why)
	}
}

// fetch gets the JWK Set at the URL.
func (v *Verifier) fetch(ctx context.Context) ([]byte, error) {
	header, err := v.fetchHeader()
	if err != nil {
		return nil, err
	}
	if v.o.Discover {
		return v.discover(ctx, header)
	}
	return v.get(ctx, v.o.JWKSURL, header)
}

// fetchHeader returns the header for a fetch, with the token that the token file holds now.
func (v *Verifier) fetchHeader() (http.Header, error) {
	if v.o.TokenFile == "" {
		return v.o.Header, nil
	}
	saved, err := textfile.ReadFile(v.o.TokenFile, maxToken)
	if err != nil {
		return nil, fmt.Errorf("token file: %w", err)
	}
	token, err := textfile.Secret(string(saved))
	if err != nil {
		return nil, fmt.Errorf("token file %s: %w", v.o.TokenFile, err)
	}
	if token == "" {
		return nil, fmt.Errorf("token file %s is empty", v.o.TokenFile)
	}
	header := http.Header{}
	maps.Copy(header, v.o.Header)
	header.Set("Authorization", "Bearer "+token)
	return header, nil
}

// get returns the JSON document at a URL.
func (v *Verifier) get(ctx context.Context, address string, header http.Header) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("the JWKS URL is malformed")
	}
	at := shown(req.URL)
	req.Header.Set("Accept", "application/jwk-set+json, application/json")
	maps.Copy(req.Header, header)
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	resp, err := v.o.Client.Do(req)
	if err != nil {
		var e *url.Error
		if errors.As(err, &e) {
			err = e.Err // without the URL, which may hold a secret
		}
		return nil, fmt.Errorf("fetching %s: %w", at, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("fetching %s: status %d%s", at, resp.StatusCode, reason(resp.Body, header))
	}
	return readSet(resp.Body, "fetch "+at)
}

// reason returns the start of a refusal's body after a colon, without the request's secrets.
func reason(body io.Reader, header http.Header) string {
	start, _ := io.ReadAll(io.LimitReader(body, maxRefusal)) // a part will do
	excerpt := outbound.Excerpt(string(start), header)
	if excerpt == "" {
		return ""
	}
	return ": " + excerpt
}

// Inherit gives v the keys that previous has fetched from the same URL, until v's own first fetch succeeds. Call it before Run.
// previous may be nil.
func (v *Verifier) Inherit(previous *Verifier) {
	if previous == nil || previous.o.JWKSURL != v.o.JWKSURL {
		return
	}
	previous.mu.Lock()
	keys := previous.url.keys
	previous.mu.Unlock()
	v.install(v.url, keys)
}

// inheritFile gives v the keys that previous has read from the same file, and reports whether there are any.
func (v *Verifier) inheritFile(previous *Verifier) bool {
	if previous == nil || previous.o.JWKSFile != v.o.JWKSFile {
		return false
	}
	previous.mu.Lock()
	keys := previous.file.keys
	previous.mu.Unlock()
	v.install(v.file, keys)
	return len(keys) > 0
}

// newClient returns the client that fetches keys if the options have none. It keeps no connection: minutes pass in between.
func newClient(o *Options) *http.Client {
	transport := &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DisableKeepAlives:      true,
		ForceAttemptHTTP2:      true,
		TLSHandshakeTimeout:    fetchTimeout / 2,
		ResponseHeaderTimeout:  fetchTimeout,
		MaxResponseHeaderBytes: 64 << 10,
	}
	redirect := func(req *http.Request, via []*http.Request) error {
		if req.URL.Host != via[0].URL.Host { // the fields may hold a credential
			req.Header.Del("Authorization")
			for name := range o.Header {
				req.Header.Del(name)
			}
		}
		return checkRedirect(req, via)
	}
	return &http.Client{Timeout: fetchTimeout, Transport: outbound.NewTransport(transport, o.TLS), CheckRedirect: redirect}
}

func checkRedirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	if req.URL.Scheme != via[0].URL.Scheme {
		return errors.New("refusing a redirect to a different scheme")
	}
	return nil
}

func (v *Verifier) readFile(context.Context) ([]byte, error) {
	path := v.o.JWKSFile
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("JWKS file: %w", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("JWKS file %s: not a regular file", path) // reading a pipe may wait for ever
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("JWKS file: %w", err)
	}
	defer f.Close()
	return readSet(f, "JWKS file "+path)
}

// readSet reads no more than a JWK Set may have.
func readSet(r io.Reader, what string) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxSet+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	if len(text) > maxSet {
		return nil, fmt.Errorf("%s: more than %d bytes", what, maxSet)
	}
	return text, nil
}

// followFile reads the file when it changes, when a token waits for a key, and every refresh interval.
func (v *Verifier) followFile(ctx context.Context) {
	for backoff.SleepOrWake(ctx, v.o.Refresh, v.file.asked) {
		info, _ := os.Stat(v.o.JWKSFile) // before reading, so that no change is missed
		v.refresh(ctx, v.file)
		v.fileSeen.Store(&info)
	}
}

const (
	maxWait    = 4 * time.Second        // of one token for new keys, including up to earlyGap before the fetch starts
	maxWaiting = 10_000                 // tokens at once; further ones are judged by the active keys
	startWait  = 100 * time.Millisecond // for Run, whose goroutine may lose the race with the first request
)

// ask requests a refresh. The channel is closed at the end of the first refresh that starts after this call: one that is
// already under way may have missed the key.
func (s *source) ask() <-chan struct{} {
	done := *s.next.Load()
	select {
	case s.asked <- struct{}{}:
	default: // already requested
	}
	return done
}

// awaitKeys refreshes the sources and calls retry with each keyring that replaces ring. It returns when retry reports true,
// when the sources have been read, or after maxWait.
func (v *Verifier) awaitKeys(ring *keyring, retry func(*keyring) bool) {
	defer v.waiting.Add(-1)
	if v.waiting.Add(1) > maxWaiting {
		return
	}
	var file, url <-chan struct{}
	if v.o.JWKSFile != "" && v.fileChanged() {
		file = v.file.ask()
	}
	if v.o.JWKSURL != "" {
		url = v.url.ask()
	}
	started, timeout := v.started, time.After(startWait)
	for {
		if latest := v.ring.Load(); latest != ring {
			ring = latest
			if retry(ring) {
				return
			}
		}
		if file == nil && url == nil {
			return
		}
		select {
		case <-started:
			started = nil
			timeout = time.After(maxWait)
		case <-ring.replaced:
		case <-file:
			file = nil
		case <-url:
			url = nil
		case <-v.stopped:
			return
		case <-timeout:
			return
		}
	}
}

// fileChanged reports whether the key file differs from the one that was read last. It costs one stat call.
func (v *Verifier) fileChanged() bool {
	now, err := os.Stat(v.o.JWKSFile)
	if err != nil {
		return false
	}
	return !filewatch.SameFile(*v.fileSeen.Load(), now)
}

package jwt

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	gojwt "github.com/golang-jwt/jwt/v5"

	"weir/internal/files/filewatch"
)

const (
	maxToken = 1 << 20          // bytes; the largest header that a listener can allow
	leeway   = 30 * time.Second // between the issuer's clock and ours
	maxTime  = 253402300800     // the year 10000 as a NumericDate; what is beyond overflows somewhere

	goodEntries, goodBytes, goodFor = 16384, 64 << 20, 5 * time.Minute
	badEntries, badBytes, badFor    = 1024, 1 << 20, 10 * time.Second
)

// Verifier checks tokens. Safe for concurrent use.
type Verifier struct {
	o      Options
	parser *gojwt.Parser
	claims *gojwt.Validator
	ring   atomic.Pointer[keyring]
	good   *cache
	bad    *cache

	started, stopped chan struct{}               // closed by Run
	waiting          atomic.Int64                // calls in awaitKeys
	fileSeen         atomic.Pointer[os.FileInfo] // the key file when it was last read; points to nil if it was missing
	watcher          *filewatch.Watcher          // of the key file

	mu        sync.Mutex // orders changes of ring and guards the keys of
	file, url *source

	hits, badHits, misses, failures atomic.Uint64
	refreshed                       atomic.Int64 // wall clock, ns
}

// Stats holds a Verifier's counters and cache size.
type Stats struct {
	Keys            int       // public keys that tokens are checked with, and the secret
	Hits            uint64    // cache hits for valid tokens
	BadHits         uint64    // cache hits for invalid tokens
	Misses          uint64    // tokens that were checked
	Entries         int       // cached tokens, including expired ones
	Bytes           int64     // cache memory
	RefreshFailures uint64    // times the file or the URL gave no keys
	LastRefresh     time.Time // when the file or the URL last gave keys, new or not; zero: never
	FileError       string    // why the last attempt to load the file failed; empty if it did not
	URLError        string    // likewise, for the URL
}

// New returns a Verifier with o's secret and key file loaded. It rejects invalid options, a weak secret, and a file without usable
// keys. Fetching starts with Run.
func New(o Options) (*Verifier, error) {
	if err := o.prepare(); err != nil {
		return nil, err
	}
	var methods []string
	if o.Secret != "" {
		methods = append(methods, hmacAlgorithms...)
	}
	if o.JWKSFile != "" || o.JWKSURL != "" {
		methods = slices.Concat(methods, rsaAlgorithms, ecdsaAlgorithms, ed25519Algorithms)
	}
	parser := gojwt.NewParser(gojwt.WithValidMethods(methods), gojwt.WithStrictDecoding(), gojwt.WithJSONNumber(),
		gojwt.WithoutClaimsValidation()) // check calls validate
	options := []gojwt.ParserOption{gojwt.WithLeeway(leeway), gojwt.WithIssuedAt(), gojwt.WithTimeFunc(o.Now)}
	if len(o.Tenants) == 0 {
		options = append(options, gojwt.WithIssuer(o.Issuer))
	}
	if o.Audience != "" {
		options = append(options, gojwt.WithAudience(o.Audience))
	}
	previous := o.Previous
	o.Previous = nil // or each verifier would keep all earlier ones in memory
	v := &Verifier{o: o, parser: parser, claims: gojwt.NewValidator(options...),
		started: make(chan struct{}), stopped: make(chan struct{}),
		good: newCache(goodEntries, goodBytes), bad: newCache(badEntries, badBytes)}
	v.ring.Store(&keyring{secrets: secretForms(o.Secret), replaced: make(chan struct{})})
	v.file, v.url = newSource(o.JWKSFile, v.readFile), newSource("JWKS URL", v.fetch)
	if o.JWKSFile != "" {
		v.watcher = filewatch.New(o.JWKSFile)
		info, _ := os.Stat(o.JWKSFile)
		v.fileSeen.Store(&info)
		if err := v.reload(context.Background(), v.file); err != nil {
			if !v.inheritFile(previous) {
				return nil, err
			}
			v.file.failure.Store(new(err.Error()))
		}
	}
	return v, nil
}

// Verify returns the token's claims if it is valid now. The error is one readable line that quotes nothing from the token. Cached
// results take under a microsecond. A token that a newly published key may have signed waits up to 4 s for that key.
func (v *Verifier) Verify(token string) (*Token, error) {
	if len(token) > maxToken {
		return nil, tooLong
	}
	ring := v.ring.Load()
	sum := digestOf(token)
	now := v.o.Now().UnixNano()
	// Fast path.
	if e := v.good.find(&sum, ring.generation, now); e != nil {
		v.hits.Add(1)
		return e.token, nil
	}
	if e := v.bad.find(&sum, ring.generation, now); e != nil {
		v.badHits.Add(1)
		return nil, e.err
	}
	// Slow path.
	v.misses.Add(1)
	e := &entry{sum: sum, generation: ring.generation, from: now, until: now + int64(badFor)}
	t, expires, f := v.check(token, ring)
	if f.curable() && v.lacksOnlyKey(token) {
		v.awaitKeys(ring, func(latest *keyring) bool {
			e.generation = latest.generation
			t, expires, f = v.check(token, latest)
			return !f.curable()
		})
	}
	if f != "" {
		e.err = f
		if f.lasts() {
			v.bad.put(e)
		}
		return nil, e.err
	}
	e.token = t
	e.until = now + int64(goodFor)
	if expires != nil {
		e.until = min(e.until, expires.Add(leeway).UnixNano())
	}
	v.good.put(e)
	return t, nil
}

// Remembered returns the token's claims if Verify has found it valid and that still holds, or else nil. It checks nothing anew.
func (v *Verifier) Remembered(token string) *Token {
	sum := digestOf(token)
	e := v.good.find(&sum, v.ring.Load().generation, v.o.Now().UnixNano())
	if e == nil {
		return nil
	}
	v.hits.Add(1)
	return e.token
}

func digestOf(token string) digest {
	// SHA-256 writes nothing to its input, and []byte(token) would copy it.
	return sha256.Sum256(unsafe.Slice(unsafe.StringData(token), len(token)))
}

// check verifies a token with the keys of ring and returns it with its exp, if it has one, or why it is no good.
func (v *Verifier) check(token string, ring *keyring) (*Token, *gojwt.NumericDate, fault) {
	if f := compact(token); f != "" {
		return nil, nil, f
	}
	looked := false
	claims := gojwt.MapClaims{}
	_, err := v.parser.ParseWithClaims(token, claims, func(t *gojwt.Token) (any, error) {
		looked = true
		if f := acceptable(t.Header, claims); f != "" {
			return nil, f
		}
		return ring.choose(t.Method.Alg(), t.Header, v.claimedTenant(claims))
	})
	if err != nil {
		return nil, nil, explain(err, looked)
	}
	if f := v.validate(claims); f != "" {
		return nil, nil, f
	}
	// The library decodes the first JSON value of the payload; null makes no claims, and there may be more after it.
	payload, err := v.parser.DecodeSegment(strings.Split(token, ".")[1])
	if err != nil || !json.Valid(payload) || !bytes.HasPrefix(bytes.TrimLeft(payload, " \t\r\n"), []byte("{")) {
		return nil, nil, notCompact
	}
	expires, err := claims.GetExpirationTime()
	if err != nil {
		return nil, nil, badClaim
	}
	t, ok := newToken(claims, len(token))
	if !ok {
		return nil, nil, tooManyClaim
	}
	t.ring = ring
	if expires != nil {
		t.end = expires.Add(leeway)
	}
	return t, expires, ""
}

// lacksOnlyKey reports whether a new public key could make the token good. An expired or foreign token is not worth a fetch.
func (v *Verifier) lacksOnlyKey(token string) bool {
	claims := gojwt.MapClaims{}
	t, _, err := v.parser.ParseUnverified(token, claims)
	return err == nil && !slices.Contains(hmacAlgorithms, t.Method.Alg()) && v.validate(claims) == ""
}

// compact looks at the outer form of a token. Line ends matter: Go's base64 skips them, so they would make another token of
// the same meaning.
func compact(token string) fault {
	dots := 0
	for i := range len(token) {
		switch c := token[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_':
		case c == '.':
			dots++
		default:
			return notCompact
		}
	}
	switch dots {
	case 2:
		return ""
	case 4:
		return encrypted // RFC 7516, 3.1
	}
	return notCompact
}

// acceptable looks at what the library does not: header fields that change the meaning of the rest, and times out of range.
func acceptable(header map[string]any, claims gojwt.MapClaims) fault {
	for _, name := range []string{"crit", "b64"} {
		if _, ok := header[name]; ok {
			return critical
		}
	}
	for _, name := range []string{"enc", "zip"} {
		if _, ok := header[name]; ok {
			return encrypted
		}
	}
	if content, ok := header["cty"]; ok {
		if s, ok := content.(string); !ok || strings.TrimPrefix(strings.ToLower(s), "application/") == "jwt" {
			return nested
		}
	}
	for _, name := range []string{"exp", "nbf", "iat"} {
		value, ok := claims[name]
		if !ok {
			continue
		}
		n, ok := value.(json.Number)
		if !ok {
			return badClaim
		}
		if f, err := n.Float64(); err != nil || f < 0 || f >= maxTime {
			return badClaim
		}
	}
	return ""
}

// Stats returns the counters. It scans the cache, so keep it off the request path.
func (v *Verifier) Stats() Stats {
	ring := v.ring.Load()
	s := Stats{
		Keys: len(ring.keys), Hits: v.hits.Load(), BadHits: v.badHits.Load(), Misses: v.misses.Load(),
		Entries: v.good.entries() + v.bad.entries(), Bytes: v.good.bytes.Load() + v.bad.bytes.Load(),
		RefreshFailures: v.failures.Load(),
		FileError:       v.file.lastError(),
		URLError:        v.url.lastError(),
	}
	if len(ring.secrets) > 0 {
		s.Keys++
	}
	if at := v.refreshed.Load(); at != 0 {
		s.LastRefresh = time.Unix(0, at)
	}
	return s
}

package request

import (
	"crypto/sha256"
	"strings"

	"weir/gateway/request/jwt"
	"weir/internal/customer"
	"weir/internal/net/http1"
)

// Caller is who a request has proven to be, and whose limits apply to it. The zero value is nobody.
type Caller struct {
	Name     string             // the customer's; a token or certificate may name one that the directory lacks
	Customer *customer.Customer // nil: the directory has none of that name; see also IsFromProxy
	Plan     string             // the customer's, or that of anonymous callers
	KeyID    string             // "": the proof was no API key
	Proof    Proof

	UsedAuthorization bool // that field holds a key or password, which the endpoint must not get
	IsFromProxy       bool // whether a trusted proxy has named Customer, which then says nothing about Name and Proof
}

// Proof is how a caller has proven who it is.
type Proof uint8

// The proofs.
const (
	NotAsked  Proof = iota // the route has no auth
	Unproven               // the request is refused
	Preflight              // a CORS preflight for the endpoint, which can carry no proof
	Anonymous
	ByKey
	ByToken
	ByCertificate
	ByPassword
	ByService
	Assumed // a check or an explanation names the customer
)

var proofNames = [...]string{
	Anonymous:     "anonymous",
	ByKey:         "key",
	ByToken:       "jwt",
	ByCertificate: "mtls",
	ByPassword:    "basic",
	ByService:     "forward",
	Assumed:       "assumed",
}

// String returns the proof's word in auth.require, or anonymous. It is empty for a request that has no caller.
func (p Proof) String() string { return proofNames[p] }

// AnonymousPrefix begins the dimension customer of a caller without a name. The caller's address follows.
const AnonymousPrefix = "anonymous:"

// Nameless reports whether a caller passed auth without naming a customer. Limits count it by address, and nobody pays for it.
func (c *Caller) Nameless() bool { return c.Name == "" && c.Proof >= Anonymous }

// Credentials is what else the proof has found. It is empty while Caller.Proof is NotAsked.
type Credentials struct {
	Key       string     // the API key, as a view; for checking again during a stream, and never for output
	Password  string     // the user's hash in the password file; likewise
	Scopes    []string   // of the key or token; Reset keeps the memory
	Challenge []string   // values of WWW-Authenticate, for a refusal
	KeyPlaces *KeyPlaces // of the route that has accepted Key; nil if there is no such route
	Service   *ServiceResponse
	Spare     *jwt.Token        // a valid token beside the proof, which the endpoint may believe; or nil
	SpareName string            // the customer that it names
	Call      [sha256.Size]byte // the digest of all that the service was told
}

// ProofDigest tells apart the callers that share a customer's name, such as two users of one organisation. Those of a key or
// a password need none: the key's id or the user is exact.
func (r *Request) ProofDigest() (sum [sha256.Size]byte, ok bool) {
	switch r.Caller.Proof {
	case ByToken:
		r.Scratch = append(r.Scratch[:0], r.Token()...)
		return sha256.Sum256(r.Scratch), true
	case ByCertificate:
		return sha256.Sum256(r.Conn.ClientCert.Raw), true
	case ByService:
		return r.Credentials.Call, true
	}
	return sum, false
}

// ServiceResponse is what a forward-auth service said. It is immutable.
type ServiceResponse struct {
	Status   int
	Customer string
	Endpoint []Field // the endpoint gets these
	Client   []Field // the client gets these
	Body     []byte  // of a refusal
}

// Refuses reports whether the client gets s in place of the endpoint's response. s may be nil.
func (s *ServiceResponse) Refuses() bool { return s != nil && s.Status >= 300 }

// Field is a header field.
type Field struct{ Name, Value string }

// SetCaller sets the caller, and forgets the dimensions that depend on it.
func (r *Request) SetCaller(c Caller) {
	r.Caller = c
	stale := r.Rules.ofCaller
	if c.Customer == nil { // Nothing overrules the customer that a check has named.
		stale &^= r.Rules.trustedCustomer & r.assumed
	}
	r.forget(stale)
	r.noteKey()
}

// SetToken fixes the token that dimensions read claims from; nil is none. SetCaller must follow.
func (r *Request) SetToken(t *jwt.Token) { r.token = bearer{checked: true, claims: t} }

// VerifiedToken returns the token that dimensions read claims from, or nil. It checks nothing.
func (r *Request) VerifiedToken() *jwt.Token { return r.token.claims }

// IgnoreAuthorization says that Authorization holds a key or password, which must not be refused as a bad token.
func (r *Request) IgnoreAuthorization() {
	if r.Rules.tokenField == "authorization" {
		r.SetToken(nil)
	}
}

// PayerValue is Dimension for the usage store. Nameless callers have no customer there, or each address would get an invoice.
func (r *Request) PayerValue(i int) (string, bool) {
	if r.Caller.Nameless() && r.Rules.Dimensions[i].from == fromCustomer {
		return "", false
	}
	return r.Dimension(i)
}

// customerValue returns the dimension customer.
func (r *Request) customerValue() string {
	if !r.Caller.Nameless() {
		return r.Caller.Name
	}
	peer := r.Peer.of(r.Client)
	if r.Rules.HidesClient {
		return string(r.Rules.AppendHash([]byte(AnonymousPrefix), peer.prefix))
	}
	if peer.anonymous == "" {
		peer.anonymous = AnonymousPrefix + peer.prefix
	}
	return peer.anonymous
}

// Network returns the client's address as limits count it: IPv6 by its /64.
func (r *Request) Network() string { return r.Peer.of(r.Client).prefix }

// Cookie returns the value of the first cookie of that name, or "".
func (r *Request) Cookie(name string) string {
	list, _ := r.Header("cookie")
	return cookie(list, name)
}

// AppendCookiesExcept appends the request's cookies as one list, without those that some server would read as name.
func (r *Request) AppendCookiesExcept(dst []byte, name string) []byte {
	start := len(dst)
	for i := r.Next("cookie", 0); i >= 0; i = r.Next("cookie", i+1) {
		for pair := range strings.SplitSeq(http1.View(r.Head.Value(i)), ";") {
			pair = trim(pair)
			if raw, _ := cutAt(pair, '='); pair == "" || resemble(trim(raw), name) != other {
				continue
			}
			if len(dst) > start {
				dst = append(dst, "; "...)
			}
			dst = append(dst, pair...)
		}
	}
	return dst
}

// RemoveParams takes parameters out of RawQuery, in every spelling. Endpoints, the cache, templates and logs don't see them then.
// Query still does.
func (r *Request) RemoveParams(names []string) {
	kept, removed := r.query[:0], false
	for piece := range strings.SplitSeq(r.RawQuery, "&") {
		if NamesParam(piece, names) {
			removed = true
			continue
		}
		if len(kept) > 0 {
			kept = append(kept, '&')
		}
		kept = append(kept, piece...)
	}
	r.query = kept
	if removed {
		r.sentQuery = r.RawQuery
		r.RawQuery, r.HasQuery = http1.View(kept), len(kept) > 0
	}
}

// findCallerDimensions notes the dimensions that the proof can change. An expression reads only the dimensions before it.
func (s *Rules) findCallerDimensions() {
	for i := range s.Dimensions {
		d := &s.Dimensions[i]
		depends := d.from >= fromJWT || d.yields || d.namesCustomer
		if d.prog != nil {
			for _, used := range d.prog.Uses() {
				depends = depends || s.ofCaller&(1<<used) != 0
			}
		}
		if depends {
			s.ofCaller |= 1 << i
		}
	}
}

// IsCallerDimension reports whether dimension i is the built-in customer, plan or key_id.
func (s *Rules) IsCallerDimension(i int) bool { return s.Dimensions[i].from >= fromCustomer }

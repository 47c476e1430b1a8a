package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/files/textfile"
)

// credential is a token as it is kept: its hash.
type credential struct {
	name string
	hash [sha256.Size]byte
	role api.Role
}

// credentials hashes tokens. An empty token, which no config file can hold, lets nobody in.
func credentials(tokens []config.Token) []credential {
	var all []credential
	for _, t := range tokens {
		c := credential{name: t.Name, hash: sha256.Sum256([]byte(t.Token)), role: api.Viewer}
		switch t.Role {
		case "admin":
			c.role = api.Admin
		case "metrics":
			c.role = api.Scraper
		case "customers":
			c.role = api.Registrar
		case "checker":
			c.role = api.Checker
		}
		if t.Token == "" {
			c.role = api.Public
		}
		all = append(all, c)
	}
	return all
}

// authenticate returns who sent r; ok is false if tokens are required and r has none that is known. The time it takes
// depends on neither the tokens nor which one matches.
func (n *settings) authenticate(r *http.Request) (who api.Caller, ok bool) {
	if len(n.tokens) == 0 {
		return localCaller(r), true
	}
	hash := sha256.Sum256([]byte(bearer(r)))
	for _, c := range n.tokens {
		if subtle.ConstantTimeCompare(hash[:], c.hash[:]) == 1 {
			who = api.Caller{Name: c.name, Role: c.role}
		}
	}
	return who, who.Role > api.Public
}

// bearer returns r's bearer token, or "".
func bearer(r *http.Request) string {
	fields := r.Header.Values("Authorization")
	if len(fields) != 1 {
		return ""
	}
	scheme, token, _ := strings.Cut(fields[0], " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	token, _ = textfile.Secret(token)
	return token
}

// challenge answers 401.
func challenge(w http.ResponseWriter, r *http.Request) {
	scheme := `Bearer realm="weir admin"`
	detail := "Authentication is required. Send a token from admin.tokens in the header Authorization: Bearer TOKEN."
	if r.Header.Get("Authorization") != "" {
		scheme += `, error="invalid_token"`
		detail = "The token does not match any entry in admin.tokens."
	}
	w.Header().Set("WWW-Authenticate", scheme)
	refuse(w, http.StatusUnauthorized, detail)
}

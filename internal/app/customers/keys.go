package customers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/customers/keycsv"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const defaultOverlap = "24h"

// keyID returns the id that a request names. It never quotes anything else, which may be a key.
func keyID(c *api.Call, p api.APIKeyPath) (string, error) {
	if !customer.IsID(p.ID) {
		return "", api.BadRequest("An API key ID is 12 hexadecimal digits. Use GET /api/v1/api-keys to list the keys.")
	}
	id := strings.ToLower(p.ID)
	c.Audit("key_id", id)
	return id, nil
}

func noKey(id string) error {
	return fmt.Errorf("%w: there is no API key with ID %s: see weir api-keys list", api.ErrNotFound, id)
}

// keyIn returns the key that applies under an id: the store's, or else the file's.
func (r *Registry) keyIn(state *control.State, id string) (stored.Key, bool) {
	if k, ok := stored.KeyIn(state, id); ok {
		return k, true
	}
	listed, ok := r.directory.FileKey(id)
	return stored.Key{
		Hash:     listed.Hash[:],
		Customer: listed.Customer,
		Scopes:   listed.Scopes,
		Expires:  stored.Unix(listed.Expires),
		Origin:   stored.FromFile,
	}, ok
}

// ownedKey is keyIn for a change. If the call names an owner, another customer's key gets the same error as an unknown one.
func (r *Registry) ownedKey(state *control.State, id, owner string) (stored.Key, error) {
	k, ok := r.keyIn(state, id)
	switch {
	case owner != "" && k.Customer != owner:
		return k, fmt.Errorf("%w: the customer %s has no API key with ID %s", api.ErrNotFound, api.Quote(owner), id)
	case !ok:
		return k, noKey(id)
	}
	return k, nil
}

// issue completes k with a secret whose id is free.
func (r *Registry) issue(state *control.State, k stored.Key, now time.Time) (issued api.IssuedKey, value string) {
	for {
		secret := customer.NewSecret()
		hash := customer.HashOf(secret)
		if _, taken := r.keyIn(state, hash.ID()); taken {
			continue
		}
		k.Hash = hash[:]
		k.Created = now.Unix()
		return api.IssuedKey{Key: secret, APIKey: r.keyView(k, now)}, k.Encode()
	}
}

// checkOwner returns an error unless a customer can get keys.
func (r *Registry) checkOwner(state *control.State, name string) error {
	if r.directory.InFile(name) || stored.CustomerIn(state, name).Exists() {
		return nil
	}
	return fmt.Errorf("%w: there is no customer %s: create it first with weir customers create", api.ErrNotFound, api.Quote(name))
}

func (r *Registry) createKey(c *api.Call, x api.APIKeyCreation) (issued api.IssuedKey, err error) {
	wanted := x.Body
	if err := customer.CheckName(wanted.Customer); err != nil {
		return issued, Invalid("customer", err)
	}
	c.Audit("customer", wanted.Customer)
	if err := keycsv.CheckName(wanted.Name); err != nil {
		return issued, Invalid("name", err)
	}
	if err := customer.CheckScopes(wanted.Scopes); err != nil {
		return issued, Invalid("scopes", err)
	}
	expires, err := r.allowances.parseEnd(wanted.Expires, time.Now())
	if err != nil {
		return issued, Invalid("expires", err)
	}
	k := stored.Key{Customer: wanted.Customer, Name: wanted.Name, Scopes: distinct(wanted.Scopes), Expires: stored.Unix(expires)}
	err = r.Commit(c, "create api-key", "for "+k.Customer, func(state *control.State, now time.Time) (values, error) {
		if err := r.checkOwner(state, k.Customer); err != nil {
			return nil, err
		}
		var value string
		issued, value = r.issue(state, k, now)
		return values{stored.KeyPrefix + issued.ID: value}, nil
	})
	if err != nil {
		return api.IssuedKey{}, err
	}
	c.Audit("key_id", issued.ID)
	return issued, nil
}

func distinct(scopes []string) []string { return slices.Compact(slices.Sorted(slices.Values(scopes))) }

// revokeKey also revokes a key of the file, so that a leak need not wait for a deployment.
func (r *Registry) revokeKey(c *api.Call, x api.APIKeyRevocation) (view api.APIKey, err error) {
	owner := cmp.Or(x.Body, new(api.Revocation)).Customer
	id, err := keyID(c, x.APIKeyPath)
	if err != nil {
		return view, err
	}
	err = r.Commit(c, "revoke api-key", id, func(state *control.State, now time.Time) (values, error) {
		k, err := r.ownedKey(state, id, string(owner))
		if err != nil {
			return nil, err
		}
		k.Revoked = cmp.Or(k.Revoked, now.Unix())
		view = r.keyView(k, now)
		return values{stored.KeyPrefix + id: k.Encode()}, nil
	})
	return view, err
}

func (r *Registry) rotateKey(c *api.Call, x api.APIKeyRotation) (issued api.IssuedKey, err error) {
	id, err := keyID(c, x.APIKeyPath)
	if err != nil {
		return issued, err
	}
	how := *cmp.Or(x.Body, new(api.Rotation))
	err = r.Commit(c, "rotate api-key", id, func(state *control.State, now time.Time) (values, error) {
		old, err := r.ownedKey(state, id, string(how.Customer))
		if err != nil {
			return nil, err
		}
		if err := cmp.Or(checkRotation(old), r.checkOwner(state, old.Customer)); err != nil {
			return nil, err
		}
		if r.allowances.gateway.Blocks.BlocksKey(id) { // The new key would get past the block.
			return nil, fmt.Errorf("%w: the key %s is blocked: unblock it first, or revoke it and create a new key", api.ErrConflict, id)
		}
		next, err := r.successor(old, how.Expires, now)
		if err != nil {
			return nil, Invalid("expires", err)
		}
		if old, err = r.endAfter(old, cmp.Or(how.Overlap, defaultOverlap), now); err != nil {
			return nil, Invalid("overlap", err)
		}
		var value string
		issued, value = r.issue(state, next, now)
		old.ReplacedBy = issued.ID
		issued.Replaces = new(r.keyView(old, now))
		return values{stored.KeyPrefix + issued.ID: value, stored.KeyPrefix + id: old.Encode()}, nil
	})
	if err != nil {
		return api.IssuedKey{}, err
	}
	c.Audit("new_key_id", issued.ID)
	return issued, nil
}

func checkRotation(old stored.Key) error {
	switch {
	case old.ReplacedBy != "":
		return fmt.Errorf("%w: the key %s was already replaced by %s: rotate that key instead, or revoke this one", api.ErrConflict, old.ID(), old.ReplacedBy)
	case old.Revoked != 0:
		return fmt.Errorf("%w: the key %s is revoked: create a new one with weir api-keys create", api.ErrConflict, old.ID())
	case old.Origin == stored.FromFile:
		return fmt.Errorf("%w: the key %s is defined in the configuration file: add a new key there, and set `expires` on the old key",
			api.ErrConflict, old.ID())
	}
	return nil
}

// successor describes the key that replaces old. Unless expires says otherwise, it ends when old would have.
func (r *Registry) successor(old stored.Key, expires string, now time.Time) (stored.Key, error) {
	next := stored.Key{Customer: old.Customer, Name: old.Name, Scopes: old.Scopes, Expires: old.Expires}
	next.FirstID = cmp.Or(old.FirstID, old.ID())
	if expires != "" {
		end, err := r.allowances.parseEnd(expires, now)
		next.Expires = stored.Unix(end)
		return next, err
	}
	if old.EndedBy(now) {
		return next, errors.New("the key has expired: specify an expiry for the new key (a time, a duration or never)")
	}
	return next, nil
}

// endAfter returns a key that works no longer than the overlap.
func (r *Registry) endAfter(k stored.Key, overlap string, now time.Time) (stored.Key, error) {
	if d, ok := parseSpan(overlap); ok && d == 0 {
		k.Revoked = now.Unix()
		return k, nil
	}
	end, err := r.allowances.parseEnd(overlap, now)
	if seconds := stored.Unix(end); k.Expires == 0 || seconds != 0 && seconds < k.Expires {
		k.Expires = seconds
	}
	return k, err
}

package policy

import (
	"fmt"
	"slices"
	"strings"

	"weir/gateway/policy/busiest"
	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/base/credential"
)

// This file names keys for people. A name is the values of a policy's dimensions, joined by colons, with a hash for each secret.
// An omitted value is shown as ip=ADDRESS.

// appendCallerName appends the name of r's sender at p: the dimension `key` if there is one, or else the values of p's
// dimensions. A policy without dimensions has one caller, whose name is empty.
func appendCallerName(b []byte, r *request.Request, p *policy) []byte {
	if isNamedByKey(r, p) {
		return appendValues(b, r, []int{r.Rules.Key})
	}
	return appendValues(b, r, p.dims)
}

func isNamedByKey(r *request.Request, p *policy) bool {
	key := r.Rules.Key
	if len(p.dims) == 0 || r.Rules.Dimensions[key].Secret {
		return false
	}
	_, ok := r.Dimension(key)
	return ok
}

// appendValues appends r's values of dims as a name.
func appendValues(b []byte, r *request.Request, dims []int) []byte {
	for i, d := range dims {
		if v, ok := r.Dimension(d); ok {
			b = appendName(b, i, r.Rules, d, v)
		} else {
			address, _ := r.FallbackAddress()
			b = appendAddressName(b, i, r.Rules, address)
		}
	}
	return b
}

// appendAddressName appends part i of a name, which is an address that stands in for a value.
func appendAddressName(b []byte, i int, rules *request.Rules, address string) []byte {
	if i > 0 {
		b = append(b, ':')
	}
	b = append(b, addressLabel...)
	if !rules.HidesClient {
		return append(b, address...)
	}
	return rules.AppendHash(b, address)[:len(b)+credential.ShortHash]
}

// appendName appends part i of a name, which is a value of dim.
func appendName(b []byte, i int, rules *request.Rules, dim int, value string) []byte {
	if address, ok := strings.CutPrefix(value, addressMark); ok {
		return appendAddressName(b, i, rules, address)
	}
	if i > 0 {
		b = append(b, ':')
	}
	if !rules.Dimensions[dim].Secret {
		return append(b, value...)
	}
	return rules.AppendHash(b, value)[:len(b)+credential.ShortHash]
}

// spenderName is the name of r's sender at a quota. The payer's dimensions are as the usage store has them, unless that shows a secret.
func (s *Set) spenderName(r *request.Request, p *policy) string {
	parts := make([]string, len(p.dims))
	for i, d := range p.dims {
		v, ok := r.Dimension(d)
		parts[i] = string(appendValues(nil, r, []int{d}))
		if ok && slices.Contains(s.payerDims, d) {
			if stored := s.Payers.Stored(p.Dimensions[i], v); !s.rules.Dimensions[d].Secret || credential.IsHash(stored) {
				parts[i] = stored
			}
		}
	}
	name := strings.Join(parts, ":")
	return strings.Clone(strings.ToValidUTF8(name[:min(len(name), busiest.MaxNameBytes)], "?"))
}

// showsSecret reports whether a spender was named before one of p's dimensions became secret.
func (s *Set) showsSecret(p *policy, name string) bool {
	hashes := strings.Count(":"+name, ":#")
	isShown := func(d int) bool { return p.omittable&(1<<d) != 0 && !s.rules.Dimensions[d].Secret }
	if p.omittable != 0 && !slices.ContainsFunc(p.dims, isShown) { // Each address then stands in for a secret.
		hashes += strings.Count(":"+name, ":"+addressLabel)
	}
	for _, d := range p.dims {
		if s.rules.Dimensions[d].Secret {
			hashes--
		}
	}
	return hashes < 0
}

// renamed returns the name for a reading that shows a secret. It sorts before the old one, so that a fleet settles on it.
func (s *Set) renamed(p *policy, r *quota.Reading) string {
	if name := s.NameOf(p.Dimensions, r.Key); name < r.Key && !s.showsSecret(p, name) && p.valuesOf(r.Key, r.Hash) != nil {
		return name
	}
	return fmt.Sprintf("%s%012x", quota.Renamed, r.Hash.Lo>>16)
}

// hidesMoreThan reports whether a dimension is secret in s that was not in old.
func (s *Set) hidesMoreThan(old *Set) bool {
	return old.rules != nil && slices.ContainsFunc(old.rules.Dimensions, func(was request.Dimension) bool {
		return !was.Secret && s.rules.Secrets.Dimension(was.Name)
	})
}

// NameOf returns the name of the values of some dimensions, which are joined by colons. Hashes among them stay as they are. If the
// values can't be told apart and one is secret, they are hashed as one.
func (s *Set) NameOf(dimensions []string, values string) string {
	secret := slices.IndexFunc(dimensions, s.rules.Secrets.Dimension)
	if secret < 0 || values == "" || namesAddress(values) {
		return values
	}
	parts := strings.Split(values, ":")
	if len(parts) != len(dimensions) {
		if slices.ContainsFunc(parts, credential.IsHash) {
			return values
		}
		parts = []string{values}
		dimensions = dimensions[secret:][:1]
	}
	for i, value := range parts {
		if value != "" && !credential.IsHash(value) && !namesAddress(value) {
			parts[i] = string(appendName(nil, 0, s.rules, s.rules.Index(dimensions[i]), value))
		}
	}
	return strings.Join(parts, ":")
}

// QuotaName returns the name that alerts give the key of a quota. policy begins its name, and may be empty. Of several quotas,
// one that the key has used decides. Otherwise they must agree on whether the key is secret, or it is not certain.
func (s *Set) QuotaName(policy, key string) (name string, certain bool) {
	name, certain = key, true
	first := true
	for _, p := range s.policies {
		if p.Algorithm != "quota" || !strings.HasPrefix(p.Name, policy) || s.byName[policy] != nil && p.Name != policy {
			continue
		}
		for _, values := range p.readings(key) {
			own := s.NameOf(p.Dimensions, key)
			if p.hasBucket(values) {
				return own, true
			}
			certain = certain && (first || own == name)
			first = false
			name = own
		}
	}
	return name, certain
}

func (p *policy) hasBucket(values []string) bool {
	return slices.ContainsFunc(p.variants, func(v *variant) bool {
		_, _, ok := v.limiter.Counts(p.hash(values))
		return ok
	})
}

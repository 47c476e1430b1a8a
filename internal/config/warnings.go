package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/config/yamltree"
	"weir/internal/files/pemfile"
	"weir/internal/files/textfile"
)

// Warnings returns likely mistakes in file order: unreadable, invalid or expiring certificates, doubtful secrets and scopes, and
// unreachable routes. Those of policies from the API come last. It reads no file.
func (c *Config) Warnings(now time.Time) Faults {
	ofFile := c.collectWarnings(func(warn warnFunc) { c.warnOfFile(now, warn) })
	return slices.Concat(ofFile, c.emptyFileWarnings(), c.StoredWarnings())
}

// warnOfFile finds the likely mistakes of the file.
func (c *Config) warnOfFile(now time.Time, warn warnFunc) {
	bundles := map[string]*pemfile.Bundle{}
	for _, f := range c.source.tlsFiles {
		bundles[f.Key] = f.Content.Bundle
	}
	for _, path := range slices.Sorted(maps.Keys(bundles)) {
		for _, text := range bundles[path].Warnings(now) {
			warn(path, "%s", text)
		}
	}
	if c.Headers.LegacyReset == "unix" && !c.Headers.Legacy {
		warn("headers.legacy_reset", "X-RateLimit-Reset is not sent, so this setting has no effect; add `legacy: true`")
	}
	c.warnOfOmissions(c.oncePerPlace(warn))
	c.warnOfNginxHabits(c.oncePerPlace(warn))
	c.warnOfLiterals(c.oncePerPlace(warn))
	c.warnOfIgnoredWeights(warn)
	c.warnOfIPv6Prefix(warn)
	c.warnOfClosedParents(warn)
	c.warnOfStores(warn)
	c.warnOfACME(warn)
	c.warnOfUncoveredHosts(warn)
	c.warnOfSecrets(warn)
	c.warnOfBilling(warn)
	c.warnOfRoutes(warn)
	c.warnOfAuth(warn)
	c.warnOfAccess(warn)
	c.warnOfShadowedFiles(warn)
	c.warnOfSecondDataDir(warn)
	c.warnOfPlans(warn)
	c.warnOfTimeouts(warn)
	c.warnOfBodies(warn)
	c.warnOfDeciding(warn)
	c.warnOfPressure(warn)
	c.warnOfPreemption(warn)
	c.warnOfThrottledUploads(warn)
	c.warnOfPriorities(warn)
	if problems := c.source.otel.warnings; problems != nil {
		warn("telemetry.tracing.environment", "%s", strings.Join(problems, "; "))
	}
	for i := range c.Policies {
		if p := &c.Policies[i]; p.warning != "" && !p.api {
			warn(fmt.Sprintf("policies[%d].scope", i), "policy %s: %s", p.Name, p.warning)
		}
	}
}

// oncePerPlace returns a warnFunc that reports a value once, however many routes share it.
func (c *Config) oncePerPlace(warn warnFunc) warnFunc {
	reported := map[string]bool{}
	return func(path, format string, args ...any) {
		message := fmt.Sprintf(format, args...)
		if id := fmt.Sprint(c.source.place(path), message); !reported[id] {
			reported[id] = true
			warn(path, "%s", message)
		}
	}
}

// collectWarnings returns the warnings that find gives, in file order and without secrets.
func (c *Config) collectWarnings(find func(warnFunc)) Faults {
	w := &faultList{file: c.source.name, spans: c.source.spans}
	find(func(path, format string, args ...any) {
		if c.HasGeneratedRoutes && strings.HasPrefix(path, "routes[") {
			return
		}
		w.add(c.source.placeOfWarning(path), path, format, args...)
	})
	if w.err() != nil { // it also sorts them
		w.hideSecrets(c.Secrets().Hider(c))
	}
	for i, f := range w.list {
		if o, ok := c.source.overrides[f.Path]; ok {
			w.list[i] = Fault{File: o.from, Path: f.Path, Message: f.Message}
		}
	}
	return w.list
}

// placeOfWarning is place, but returns the route itself for a key that shared settings contribute to. Other routes may use the
// same settings without fault. An empty value is reported where it is written.
func (s *document) placeOfWarning(path string) yamltree.Place {
	var i int
	if _, err := fmt.Sscanf(path, "routes[%d].", &i); err == nil && s.emptyGuards[path] == "" {
		setsKey := func(u SharedUse) bool { return slices.Contains(u.Keys, yamltree.Steps(path)[2]) }
		if slices.ContainsFunc(s.shared[i], setsKey) && s.omissions[path] == "" {
			return s.place(fmt.Sprintf("routes[%d]", i))
		}
	}
	return s.place(path)
}

// StoredWarnings returns the warnings of the policies and drains from the API. A nil Config has none.
func (c *Config) StoredWarnings() (all Faults) {
	if c == nil {
		return nil
	}
	idle := maps.Collect(c.idlePolicies())
	for i := range c.Policies {
		if w, ok := c.Policies[i].Warning(); ok && c.Policies[i].api {
			all = append(all, w)
		}
		if p := &c.Policies[i]; p.api {
			for _, text := range p.literalWarnings {
				all = append(all, Fault{File: "policy " + p.Name, Message: text})
			}
			if text := cmp.Or(idle[i], c.unprovenWarning(p)); text != "" {
				all = append(all, Fault{File: "policy " + p.Name, Message: text})
			}
		}
	}
	for i, text := range c.PolicyBillingWarnings() {
		if c.Policies[i].api {
			all = append(all, Fault{File: "policy " + c.Policies[i].Name, Message: text})
		}
	}
	return append(all, c.DrainWarnings()...)
}

// warnOfStores finds settings that look like a shared store and are none.
func (c *Config) warnOfStores(warn func(path, format string, args ...any)) {
	for path, local := range map[string]bool{"control.postgres": c.Control.Backend() == "file", "usage.postgres": c.Usage.Postgres == ""} {
		if !local || !c.given[path] { // Testing given first avoids the second parse that locate needs.
			continue
		}
		if n, _ := c.source.locate(path); !yamltree.IsNull(n) && n.Value != "" {
			warn(path, "the value is empty, so this gateway uses its own file in node.data_dir")
		}
	}
	for i, name := range c.Control.Members {
		switch path := fmt.Sprintf("control.members[%d]", i); {
		case strings.Contains(name, ":") && !strings.Contains(c.Node.Name, ":"):
			warn(path, "%s looks like an address: use the gateway's node.name", quote(name))
		case strings.Contains(name, ".") && !strings.Contains(c.Node.Name, "."):
			warn(path, "%s looks like a DNS name or an IP address: use the gateway's node.name, which in a pod is the pod's name", quote(name))
		}
	}
}

// warnOfSecrets finds secrets that the other side probably spells differently.
func (c *Config) warnOfSecrets(warn func(path, format string, args ...any)) {
	for i, t := range c.Admin.Tokens {
		if s := string(t.Token); strings.ContainsAny(s, "\x00\r\n") || strings.HasSuffix(s, " ") {
			warn(fmt.Sprintf("admin.tokens[%d].token", i), "no client can send this token: remove its line break, NUL byte or trailing space")
		}
	}
	if c.SavedRedisPassword() != "" {
		warn("redis.password", "the password has a byte order mark or surrounding whitespace, so weir tries the trimmed "+
			"password first, then the original: remove those characters unless they are part of the password")
	}
	if c.JWT.Secret != "" {
		if text, err := textfile.Secret(string(c.JWT.Secret)); err != nil {
			warn("jwt.secret", "the secret is used as binary data: %v", err)
		} else if len(text) < minSecret {
			warn("jwt.secret", "the secret is only %d characters as text, so weir uses its raw bytes, including any "+
				"byte order mark and whitespace: use at least %d characters, for example from openssl rand -hex 32", len(text), minSecret)
		}
	}
}

// warnOfBilling finds prices that may never apply.
func (c *Config) warnOfBilling(warn func(path, format string, args ...any)) {
	policies := namesOf(c.Policies, func(p *Policy) string { return p.Name })
	warnOfPolicies := func(list string, prices []Price) {
		for i, price := range prices { // not a fault: the policy may be in the control store, or only in old books
			if price.Policy != "" && !policies.has(price.Policy) {
				warn(fmt.Sprintf("%s[%d].policy", list, i), "the configuration file has no policy %s, so this price may bill nothing: check the name", quote(price.Policy))
			}
		}
	}
	warnOfPolicies("prices", c.Prices)
	for i := range c.Plans {
		warnOfPolicies(fmt.Sprintf("plans[%d].prices", i), c.Plans[i].Prices)
	}
	c.warnOfRequestsReportedTwice(warn)
	c.warnOfShiftedQuotas(warn)
	c.warnOfTokenPrices(warn)
	for i, text := range c.PolicyBillingWarnings() {
		if !c.Policies[i].api {
			warn(fmt.Sprintf("policies[%d]", i), "%s", text)
		}
	}
}

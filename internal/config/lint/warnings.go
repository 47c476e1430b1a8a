package lint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/config/faulttext"
	"weir/internal/config/yamltree"
	"weir/internal/files/pemfile"
	"weir/internal/files/textfile"
)

// Warnings returns likely mistakes in file order: unreadable, invalid or expiring certificates, doubtful secrets and scopes, and
// unreachable routes. Those of policies from the API come last. It reads no file.
func Warnings(conf *config.Config, now time.Time) config.Faults {
	c := linter{conf}
	ofFile := c.CollectWarnings(func(warn warnFunc) { c.warnOfFile(now, warn) })
	return slices.Concat(ofFile, c.emptyFileWarnings(), StoredWarnings(c.Config))
}

// warnOfFile finds the likely mistakes of the file.
func (c linter) warnOfFile(now time.Time, warn warnFunc) {
	bundles := map[string]*pemfile.Bundle{}
	for _, f := range c.TLSFiles() {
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
	if problems := c.Notes().OTel; problems != nil {
		warn("telemetry.tracing.environment", "%s", strings.Join(problems, "; "))
	}
	for i := range c.Policies {
		if p := &c.Policies[i]; p.ScopeWarning() != "" && !p.FromAPI() {
			warn(fmt.Sprintf("policies[%d].scope", i), "policy %s: %s", p.Name, p.ScopeWarning())
		}
	}
}

// oncePerPlace returns a warnFunc that reports a value once, however many routes share it.
func (c linter) oncePerPlace(warn warnFunc) warnFunc {
	reported := map[string]bool{}
	return func(path, format string, args ...any) {
		message := fmt.Sprintf(format, args...)
		n, _ := c.Locate(path)
		if id := fmt.Sprint(yamltree.PlaceOf(n), message); !reported[id] {
			reported[id] = true
			warn(path, "%s", message)
		}
	}
}

// StoredWarnings returns the warnings of the policies and drains from the API. A nil Config has none.
func StoredWarnings(conf *config.Config) (all config.Faults) {
	if conf == nil {
		return nil
	}
	c := linter{conf}
	idle := maps.Collect(c.idlePolicies())
	for i := range c.Policies {
		if w, ok := c.Policies[i].Warning(); ok && c.Policies[i].FromAPI() {
			all = append(all, w)
		}
		if p := &c.Policies[i]; p.FromAPI() {
			all = append(all, p.WarningCache().Get(func() config.Faults { return c.warningsOfLiterals(p) })...)
			if text := cmp.Or(idle[i], c.unprovenWarning(p)); text != "" {
				all = append(all, config.Fault{File: "policy " + p.Name, Message: text})
			}
		}
	}
	for i, text := range PolicyBillingWarnings(c.Config) {
		if c.Policies[i].FromAPI() {
			all = append(all, config.Fault{File: "policy " + c.Policies[i].Name, Message: text})
		}
	}
	return append(all, DrainWarnings(c.Config)...)
}

// warnOfStores finds settings that look like a shared store and are none.
func (c linter) warnOfStores(warn func(path, format string, args ...any)) {
	for path, local := range map[string]bool{"control.postgres": c.Control.Backend() == "file", "usage.postgres": c.Usage.Postgres == ""} {
		if !local || !c.Given(path) { // Testing given first avoids the second parse that locate needs.
			continue
		}
		if n, _ := c.Locate(path); !yamltree.IsNull(n) && n.Value != "" {
			warn(path, "the value is empty, so this gateway uses its own file in node.data_dir")
		}
	}
	for i, name := range c.Control.Members {
		switch path := fmt.Sprintf("control.members[%d]", i); {
		case strings.Contains(name, ":") && !strings.Contains(c.Node.Name, ":"):
			warn(path, "%s looks like an address: use the gateway's node.name", faulttext.Quote(name))
		case strings.Contains(name, ".") && !strings.Contains(c.Node.Name, "."):
			warn(path, "%s looks like a DNS name or an IP address: use the gateway's node.name, which in a pod is the pod's name", faulttext.Quote(name))
		}
	}
}

// warnOfSecrets finds secrets that the other side probably spells differently.
func (c linter) warnOfSecrets(warn func(path, format string, args ...any)) {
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
		} else if len(text) < config.MinSecret {
			warn("jwt.secret", "the secret is only %d characters as text, so weir uses its raw bytes, including any "+
				"byte order mark and whitespace: use at least %d characters, for example from openssl rand -hex 32", len(text), config.MinSecret)
		}
	}
}

// warnOfBilling finds prices that may never apply.
func (c linter) warnOfBilling(warn func(path, format string, args ...any)) {
	policies := namesOf(c.Policies, func(p *config.Policy) string { return p.Name })
	warnOfPolicies := func(list string, prices []config.Price) {
		for i, price := range prices { // not a fault: the policy may be in the control store, or only in old books
			if price.Policy != "" && !policies.has(price.Policy) {
				warn(fmt.Sprintf("%s[%d].policy", list, i), "the configuration file has no policy %s, so this price may bill nothing: check the name", faulttext.Quote(price.Policy))
			}
		}
	}
	warnOfPolicies("prices", c.Prices)
	for i := range c.Plans {
		warnOfPolicies(fmt.Sprintf("plans[%d].prices", i), c.Plans[i].Prices)
	}
	c.warnOfRequestsReportedTwice(warn)
	c.warnOfTokenPrices(warn)
	for i, text := range PolicyBillingWarnings(c.Config) {
		if !c.Policies[i].FromAPI() {
			warn(fmt.Sprintf("policies[%d]", i), "%s", text)
		}
	}
}

func (c linter) warnOfOmissions(warn warnFunc) {
	for _, path := range slices.Sorted(maps.Keys(c.Notes().Omissions)) {
		warn(path, "%s", c.Notes().Omissions[path])
	}
}

// Package ratelimit translates the configuration files of envoyproxy/ratelimit into a weir configuration.
package ratelimit

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/config/faulttext"
	"weir/internal/config/yamltree"
)

type ratelimitFile struct {
	Domain      string                `yaml:"domain" required:"true" doc:"the domain configured in Envoy's rate limit filter"`
	Descriptors []ratelimitDescriptor `yaml:"descriptors"`
}

type ratelimitDescriptor struct {
	Key            string                `yaml:"key" required:"true" doc:"the descriptor entry's key"`
	Value          string                `yaml:"value"`
	RateLimit      *ratelimitLimit       `yaml:"rate_limit"`
	Descriptors    []ratelimitDescriptor `yaml:"descriptors"`
	ShadowMode     bool                  `yaml:"shadow_mode"`
	ShareThreshold bool                  `yaml:"share_threshold"`
	QuotaMode      bool                  `yaml:"quota_mode"`
	DetailedMetric bool                  `yaml:"detailed_metric"`
	ValueToMetric  bool                  `yaml:"value_to_metric"`
}

type ratelimitLimit struct {
	Name            string          `yaml:"name"`
	RequestsPerUnit int64           `yaml:"requests_per_unit" min:"0" max:"4294967295"`
	Unit            string          `yaml:"unit"`
	UnitMultiplier  int64           `yaml:"unit_multiplier" default:"1" min:"1" max:"31536000"`
	Unlimited       bool            `yaml:"unlimited"`
	Replaces        []ratelimitName `yaml:"replaces"`
}

type ratelimitName struct {
	Name string `yaml:"name" required:"true" doc:"name of the limit that this limit replaces"`
}

// unitSeconds are the lengths of ratelimit's units. Its windows count from 1970, and follow no calendar.
var unitSeconds = map[string]int64{
	"second": 1, "minute": 60, "hour": 3600, "day": 86400, "week": 7 * 86400, "month": 30 * 86400, "year": 365 * 86400,
}

// Import returns a whole configuration that answers as envoyproxy/ratelimit does under files, whose Text must be set. Files
// with the same domain are merged, and a Kubernetes manifest stands for the files in its ConfigMaps. The policies get that scope.
// notes name what was not carried over. The error is [config.Faults].
func Import(files []config.Source, scope string) (text []byte, notes config.Faults, err error) {
	im := importer{scope: scope, names: map[string]bool{}}
	var found ratelimitDocuments
	for _, f := range files {
		found.addFile(f)
	}
	faults, notes := found.faults, found.notes
	if len(files) > 0 && len(found.documents) == 0 && len(faults) == 0 {
		message := "no ratelimit configuration found: expected a file or ConfigMap entry with `domain` and `descriptors`"
		return nil, nil, append(notes, config.Fault{File: files[0].Name, Message: message})
	}
	for _, doc := range found.documents {
		im.faults, im.notes = config.NewForeignFile(doc.file), config.NewForeignFile(doc.file)
		im.readDocument(doc.root)
		faults = append(faults, im.faults.Messages()...)
		notes = append(notes, im.notes.Messages()...)
	}
	if len(faults) > 0 {
		return nil, nil, faults[:min(len(faults), config.MaxFaults)]
	}
	for _, d := range im.domains {
		notes = append(notes, d.dropUnknownReplaces()...)
	}
	text = im.write()
	noVariables := func(string) (string, bool) { return "", false }
	if _, err := config.Parse("the imported configuration", text, noVariables); err != nil {
		return nil, nil, err
	}
	return text, notes, nil
}

// importer gathers rules and policies.
type importer struct {
	scope    string
	domains  []*importedDomain
	policies []string        // as lines of YAML
	names    map[string]bool // of the policies

	// The file being read.
	root          *yaml.Node
	faults, notes *config.ForeignFile
}

type importedDomain struct {
	config.RLSDomain
	matches map[string]bool // by config.MatchText
}

func (im *importer) add(list *config.ForeignFile, path, format string, args ...any) {
	n, _ := yamltree.Locate(im.root, path)
	list.Addf(yamltree.PlaceOf(n), path, format, args...)
}

func (im *importer) readDocument(root *yaml.Node) {
	im.root = root
	if root.Kind != yaml.MappingNode || yamltree.Lookup(root, "domain") == nil && yamltree.Lookup(root, "descriptors") == nil {
		im.faults.Addf(yamltree.PlaceOf(root), "", "not a ratelimit configuration file (expected `domain` and `descriptors`)%s", otherKind(root))
		return
	}
	im.dropMetadata(im.root, "")
	var file ratelimitFile
	im.faults.Decode(im.root, &file)
	if len(im.faults.Messages()) > 0 {
		return
	}
	i := slices.IndexFunc(im.domains, func(d *importedDomain) bool { return d.Domain == file.Domain })
	if i < 0 {
		i = len(im.domains)
		im.domains = append(im.domains, &importedDomain{RLSDomain: config.RLSDomain{Domain: file.Domain}, matches: map[string]bool{}})
	}
	im.readDescriptors(im.domains[i], file.Descriptors, nil, "")
}

// descriptorPath returns the path of descriptor i below parent, which is "" for the file.
func descriptorPath(parent string, i int) string {
	return strings.TrimPrefix(fmt.Sprintf("%s.descriptors[%d]", parent, i), ".")
}

// dropMetadata removes the free-form metadata of the descriptors below n, which the decoder has no type for.
func (im *importer) dropMetadata(n *yaml.Node, path string) {
	list := yamltree.Follow(yamltree.Lookup(n, "descriptors"))
	if list == nil || list.Kind != yaml.SequenceNode {
		return
	}
	for i, d := range list.Content {
		if d = yamltree.Follow(d); d == nil || d.Kind != yaml.MappingNode {
			continue
		}
		at := descriptorPath(path, i)
		for j := 0; j+1 < len(d.Content); j += 2 {
			if d.Content[j].Value == "metadata" {
				im.notes.Addf(yamltree.PlaceOf(d.Content[j]), at+".metadata", "`metadata` was skipped: weir does not return dynamic metadata")
				d.Content = slices.Delete(d.Content, j, j+2)
				break
			}
		}
		im.dropMetadata(d, at)
	}
}

// readDescriptors turns each descriptor that has a limit or no children into a rule. above are the entries of its ancestors.
func (im *importer) readDescriptors(domain *importedDomain, list []ratelimitDescriptor, above []config.RLSEntry, path string) {
	for i := range list {
		d, at := &list[i], descriptorPath(path, i)
		rule := config.RLSRule{Match: append(slices.Clone(above), config.RLSEntry{Key: d.Key, Value: d.Value, Shared: d.ShareThreshold})}
		if domain.matches[config.MatchText(rule.Match)] {
			im.add(im.faults, at, "the domain %s has this key and value twice: remove one", faulttext.Quote(domain.Domain))
			continue
		}
		domain.matches[config.MatchText(rule.Match)] = true
		if d.DetailedMetric || d.ValueToMetric {
			im.add(im.notes, at, "per-value metrics were skipped: weir reports metrics per policy, and lists the busiest keys in the console")
		}
		if d.RateLimit != nil {
			im.readLimit(domain.Domain, d, &rule, at)
		}
		if d.RateLimit != nil || len(d.Descriptors) == 0 {
			domain.Rules = append(domain.Rules, rule)
		}
		im.readDescriptors(domain, d.Descriptors, rule.Match, at)
	}
}

// readLimit completes a rule, and adds its policy.
func (im *importer) readLimit(domain string, d *ratelimitDescriptor, rule *config.RLSRule, path string) {
	l := d.RateLimit
	rule.Name, rule.Unlimited = l.Name, l.Unlimited
	for _, other := range l.Replaces {
		rule.Replaces = append(rule.Replaces, other.Name)
	}
	if l.Unlimited {
		return
	}
	seconds := unitSeconds[strings.ToLower(l.Unit)] * l.UnitMultiplier
	if seconds == 0 {
		im.add(im.faults, path+".rate_limit.unit", "%s is not a valid unit: use second, minute, hour, day, week, month or year", faulttext.Quote(l.Unit))
		return
	}
	rule.Policy, rule.Overdraw = im.policyName(domain, rule.Match), true
	line := fmt.Sprintf("name: %s, dimensions: [descriptor], algorithm: fixed_window, scope: %s, window: %s, limit: %d",
		scalarText(rule.Policy), im.scope, windowText(seconds), max(l.RequestsPerUnit, 1))
	if l.RequestsPerUnit == 0 {
		line += `, overrides: [{when: "true", limit: 0}]`
	}
	if d.ShadowMode || d.QuotaMode {
		line += ", mode: shadow"
	}
	if d.QuotaMode {
		im.add(im.notes, path+".quota_mode", "quota_mode is imported as `mode: shadow`, so the policy %s counts requests but never rejects them", rule.Policy)
	}
	im.policies = append(im.policies, line)
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// policyName names a rule's policy by its entries. Counts go by the name, so it must not depend on the other rules.
func (im *importer) policyName(domain string, entries []config.RLSEntry) string {
	const longest = 100
	parts := []string{domain}
	for _, e := range entries {
		if e.Value == "" {
			parts = append(parts, e.Key)
		} else {
			parts = append(parts, e.Key+"_"+e.Value)
		}
	}
	altered := false
	for i, part := range parts {
		parts[i] = strings.Trim(notInName.ReplaceAllString(part, "-"), "-")
		altered = altered || parts[i] != part
	}
	name := strings.Join(parts, ".")
	if strings.HasPrefix(name, config.RequestLimitPrefix) {
		name = "_" + name
	}
	if altered || len(name) > longest || im.names[name] {
		name = fmt.Sprintf("%s-%x", name[:min(len(name), longest)], identity.Of(domain, config.MatchText(entries))[:3])
	}
	im.names[name] = true
	return name
}

func windowText(seconds int64) string {
	switch {
	case seconds%3600 == 0:
		return fmt.Sprintf("%dh", seconds/3600)
	case seconds%60 == 0:
		return fmt.Sprintf("%dm", seconds/60)
	}
	return fmt.Sprintf("%ds", seconds)
}

// dropUnknownReplaces removes the names that no rule has. ratelimit ignores them, and weir refuses them.
func (d *importedDomain) dropUnknownReplaces() (notes config.Faults) {
	names := map[string]bool{}
	for i := range d.Rules {
		names[d.Rules[i].Name] = d.Rules[i].Name != ""
	}
	for i := range d.Rules {
		d.Rules[i].Replaces = slices.DeleteFunc(d.Rules[i].Replaces, func(name string) bool {
			if !names[name] {
				message := fmt.Sprintf("the `replaces` entry %s was skipped: no limit has that name", faulttext.Quote(name))
				notes = append(notes, config.Fault{File: "domain " + faulttext.Quote(d.Domain), Message: message})
			}
			return !names[name]
		})
	}
	return notes
}

func (im *importer) write() []byte {
	b := []byte("listeners:\n")
	b = append(b, "  - {name: rls, address: \"127.0.0.1:8081\", decide: rls}  # for other machines, use :8081 and allow: [their CIDR]\n"...)
	switch im.scope {
	case "cluster":
		b = append(b, "cluster: {enabled: true}  # several gateways need `bind`, `join` and `key` to share counters\n"...)
	case "strict":
		b = append(b, "redis: {addresses: [\"127.0.0.1:6379\"]}\n"...)
	}
	b = append(b, "telemetry: {access_log: {sample: 0%}}  # only refusals are logged\nrls:\n"...)
	for _, d := range im.domains {
		b = fmt.Appendf(b, "  - domain: %s\n    headers: false  # true makes Envoy add RateLimit and Retry-After\n    rules:\n", scalarText(d.Domain))
		for i := range d.Rules {
			b = fmt.Appendf(b, "      - {%s}\n", ruleText(&d.Rules[i]))
		}
	}
	b = append(b, "policies:\n"...)
	for _, line := range im.policies {
		b = fmt.Appendf(b, "  - {%s}\n", line)
	}
	return b
}

func ruleText(r *config.RLSRule) string {
	var entries, replaced []string
	for _, e := range r.Match {
		text := ""
		if e.Value != "" {
			text = ", value: " + scalarText(e.Value)
		}
		if e.Shared {
			text += ", shared: true"
		}
		if text == "" {
			entries = append(entries, scalarText(e.Key))
		} else {
			entries = append(entries, "{key: "+scalarText(e.Key)+text+"}")
		}
	}
	for _, name := range r.Replaces {
		replaced = append(replaced, scalarText(name))
	}
	text := "match: [" + strings.Join(entries, ", ") + "]"
	if r.Policy != "" {
		text += ", policy: " + scalarText(r.Policy) + ", overdraw: true"
	}
	if r.Unlimited {
		text += ", unlimited: true"
	}
	if r.Name != "" {
		text += ", name: " + scalarText(r.Name)
	}
	if len(replaced) > 0 {
		text += ", replaces: [" + strings.Join(replaced, ", ") + "]"
	}
	return text
}

var plainScalar = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]*$`)

// scalarText returns YAML that weir reads as exactly s.
func scalarText(s string) string {
	if plainScalar.MatchString(s) && !slices.Contains([]string{"null", "true", "false"}, strings.ToLower(s)) {
		return s
	}
	return strconv.Quote(strings.ReplaceAll(s, "${", "$${"))
}

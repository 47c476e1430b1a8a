package config

import (
	"reflect"
	"regexp"

	"weir/internal/base/credential"
)

// A saved copy is built again later, or on another gateway, where variables and files may have changed. This file says which
// of those matter to a comparison.

// comparedKeys matches the keys that say which requests reach which servers. A copy keeps the values of their variables.
// The values of headers and query parameters are left out, because they are often credentials.
var comparedKeys = regexp.MustCompile(`^routes\[\d+\]\.(match\.(path|hosts|methods|listeners|internal)|pool|split|allow|deny)\b` +
	`|^routes\[\d+\]\.(rewrite\.(strip_prefix|prefix|regex|to|host|judge)|auth\.(require|optional|scopes)|respond\.status)\b` +
	`|^(listeners\[\d+\]\.(allow|deny)|pools\[\d+\]\.endpoints|(policies|plans)\[\d+\]\.(routes|mode))\b`)

// uncomparedKeys matches the keys that hold credentials, pages or a gateway's own settings. A comparison doesn't need their
// variables and files.
var uncomparedKeys = regexp.MustCompile(`^(node|admin|jwt|auth|cluster|control|usage|redis|telemetry|events|alerts)\b` +
	`|^tls\.(certificates|acme|client_auth\.ca)\b` +
	`|^listeners\[\d+\]\.(virtual_hosts\[\d+\]\.certificates|client_auth\.ca)\b` +
	`|^(routes\[\d+\]|route_settings\..+)\.(request|response|refusals|fallback\.respond|respond\.(file|body|headers)|auth\.(basic|forward))\b` +
	`|^(routes\[\d+\]|route_settings\..+)\.split\[\d+\]\.(request|response|respond\.(file|body|headers))\b` +
	`|^pools\[\d+\]\.(tls|health|discovery\.kubernetes\.(token_file|ca|cert|key))\b`)

// variableUses says what a configuration uses variables for.
type variableUses struct {
	compared map[string]string // These are the values of the variables in comparedKeys, unless they are named like credentials.
	visible  map[string]bool   // These variables have a use that is neither a secret nor in uncomparedKeys.
}

// noteUses records the variables in the value being decoded, which has the type t.
func (d *decoder) noteUses(t reflect.Type, written string) {
	if d.source == nil || d.source.uses.visible == nil || t == secretType || uncomparedKeys.MatchString(d.where()) {
		return
	}
	isCompared := comparedKeys.MatchString(d.where())
	note := func(name string) (string, bool) {
		value, _ := d.env(name)
		d.source.uses.visible[name] = true
		if isCompared && !credential.Named(name) {
			d.source.uses.compared[name] = value // An empty value selects the default, as a missing one does.
		}
		return value, true
	}
	expand(written, note, "text")
}

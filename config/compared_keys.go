package config

import "regexp"

// A saved copy is built again later, or on another gateway, where variables and files may have changed. This file says which
// of those matter to a comparison.

// comparedKeys matches the keys that say which requests reach which servers. A copy keeps the values of their variables.
// The values of headers and query parameters are left out, because they are often credentials.
var comparedKeys = regexp.MustCompile(`^routes\[\d+\]\.(match\.(path|hosts|methods|listeners)|pool|split|allow|deny)\b` +
	`|^routes\[\d+\]\.(rewrite\.(strip_prefix|prefix|regex|to|host|judge)|auth\.(require|optional|scopes)|respond\.status)\b` +
	`|^(listeners\[\d+\]\.(allow|deny)|pools\[\d+\]\.endpoints|(policies|plans)\[\d+\]\.(routes|mode))\b`)

// uncomparedKeys matches the keys that hold credentials, pages or a gateway's own settings. A comparison doesn't need their
// variables and files.
var uncomparedKeys = regexp.MustCompile(`^(node|admin|jwt|auth|cluster|control|usage|redis|telemetry|events|alerts)\b` +
	`|^tls\.(certificates|acme|client_auth\.ca)\b` +
	`|^(routes\[\d+\]|route_settings\..+)\.(request|response|refusals|fallback\.respond|respond\.(file|body|headers)|auth\.(basic|forward))\b` +
	`|^pools\[\d+\]\.(tls|health|discovery\.kubernetes\.(token_file|ca|cert|key))\b`)

// noteCompared records the variables in the value being decoded, if a comparison reads it.
func (d *decoder) noteCompared(written string) {
	if d.source == nil || d.source.compared == nil || !comparedKeys.MatchString(d.where()) {
		return
	}
	for _, reference := range variable.FindAllStringSubmatch(written, -1) {
		d.source.compared[reference[1]], _ = d.env(reference[1]) // An empty value selects the default, as a missing one does.
	}
}

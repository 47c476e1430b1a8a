package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/net/http1"
)

// Limits of a route's upgrades.
const (
	maxUpgrades      = 16
	maxUpgradeLength = 64
)

// ListsUpgrade reports whether a protocol is in the route's upgrades, in any letter case.
func (r *Route) ListsUpgrade(protocol string) bool {
	return slices.ContainsFunc(r.Upgrades, func(listed string) bool { return strings.EqualFold(protocol, listed) })
}

func (k *checker) checkUpgrades(protocols []string, path string) {
	if len(protocols) > maxUpgrades {
		k.fault(path, "has %d protocols, but the limit is %d: remove some", len(protocols), maxUpgrades)
	}
	for i, protocol := range protocols {
		at := fmt.Sprintf("%s[%d]", path, i)
		switch kind := http1.UpgradeKindOf(protocol); {
		case len(protocol) > maxUpgradeLength:
			k.fault(at, "is longer than %d bytes", maxUpgradeLength)
		case kind == http1.MalformedUpgrade, protocol == "*":
			k.fault(at, "%q is not a protocol: use one name with an optional version, such as tcp or SPDY/3.1", protocol)
		case kind == http1.HTTPUpgrade:
			k.fault(at, "%s cannot be tunneled, because the requests inside it would bypass all routes and limits: remove it", protocol)
		}
	}
}

package http1

import "strings"

// UpgradeKind classifies the value of an Upgrade field.
type UpgradeKind uint8

// The kinds of upgrades.
const (
	MalformedUpgrade UpgradeKind = iota // anything but one protocol, so also a list
	HTTPUpgrade                         // HTTP or TLS, whose tunnel would take requests past routes and limits
	PlainUpgrade                        // another protocol, such as websocket
	VersionedUpgrade                    // another protocol with a version, such as SPDY/3.1
)

// UpgradeKindOf returns the kind of a protocol (RFC 9110, section 7.8).
func UpgradeKindOf(protocol string) UpgradeKind {
	name, version, hasVersion := strings.Cut(protocol, "/")
	begins := func(prefix string) bool { return len(name) >= len(prefix) && EqualFold(name[:len(prefix)], prefix) }
	switch {
	case !Token(name), hasVersion && !Token(version):
		return MalformedUpgrade
	case EqualFold(name, "h2c"), EqualFold(name, "h2"), begins("tls"), begins("http"):
		return HTTPUpgrade
	case hasVersion:
		return VersionedUpgrade
	}
	return PlainUpgrade
}

package fleet

import (
	"fmt"
	"strings"

	"weir/internal/cluster"
)

// Outdated returns the running gateways that are more than one release behind this one.
func (f *Fleet) Outdated() []cluster.Member { return outdatedOf(f.members()) }

// outdatedOf compares the members with the first, which is this gateway.
func outdatedOf(members []cluster.Member) (outdated []cluster.Member) {
	for _, m := range members {
		if m.State <= cluster.Suspect && skipsRelease(m.Version, members[0].Version) {
			outdated = append(outdated, m)
		}
	}
	return outdated
}

// skipsRelease reports whether a release certainly lies between two versions. Patch releases don't count.
func skipsRelease(from, to string) bool {
	older, isOlderKnown := releaseOf(from)
	newer, isNewerKnown := releaseOf(to)
	switch {
	case !isOlderKnown || !isNewerKnown:
		return false
	case newer.major == older.major:
		return newer.minor > older.minor+1
	case newer.major == older.major+1: // Any minor release may have been the last of its major version.
		return newer.minor > 0
	}
	return newer.major > older.major
}

// release is a version without its patch number and suffix.
type release struct{ major, minor int }

// unnumbered lists the commits of 0.1.0 to 0.7.0, which report their commit as their version.
var unnumbered = []string{"b332318", "c28d375", "1fe6e86", "d5005b3", "f0d251f", "c18e349", "2298b16"}

// releaseOf returns the release that a version is or leads to. It is unknown for a build with a name of its own.
func releaseOf(version string) (r release, isKnown bool) {
	for i, commit := range unnumbered {
		if strings.Contains(version, commit) {
			return release{minor: i + 1}, true
		}
	}
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.", &r.major, &r.minor)
	return r, err == nil && r != release{} // Go numbers an untagged commit v0.0.0.
}

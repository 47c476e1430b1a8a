// Package release holds weir's version number.
package release

// Version is the current version. It ends in -dev between releases.
// deploy/packaging/version.sh reads this line, and `make reference` copies it to the charts.
const Version = "0.10.0"

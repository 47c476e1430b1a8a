// Package operations has the black-box tests of the admin API, commands, reloads, restarts, upgrades, the control
// store and installation.
package operations

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// Package security has the black-box tests of authentication, paths, blocks and secrets.
package security

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

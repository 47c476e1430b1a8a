// Package manual has the black-box tests of the manual's links, examples and tutorials, the README and the demos.
package manual

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

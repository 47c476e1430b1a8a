// Package overload has the black-box tests of backpressure, shared permits, priorities, calls between services,
// traffic shaping and scaling.
package overload

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

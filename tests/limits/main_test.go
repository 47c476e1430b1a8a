// Package limits has the black-box tests of policies, limits across a fleet, quotas, Redis, penalties, request bodies
// and forward auth.
package limits

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

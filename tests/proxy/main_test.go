// Package proxy has the black-box tests of routing, pools, the HTTP versions, streams, caching, transforms and TLS.
package proxy

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

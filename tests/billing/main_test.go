// Package billing has the black-box tests of customers, plans, top-ups, usage, invoices and model APIs.
package billing

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

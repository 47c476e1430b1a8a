// Package monitoring has the black-box tests of status, alerts, metrics, traces, events, anomalies and forecasts.
package monitoring

import (
	"testing"

	"weir/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

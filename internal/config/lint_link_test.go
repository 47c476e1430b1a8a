package config_test

import (
	"testing"

	"go.uber.org/goleak"

	"weir/internal/config"
	"weir/internal/config/lint"
)

func TestMain(m *testing.M) {
	config.Lint.Warnings = lint.Warnings
	config.Lint.AccessWarnings = lint.AccessWarnings
	goleak.VerifyTestMain(m)
}

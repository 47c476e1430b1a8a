package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// Record writes a row of a table: to the log, and for `make bench-fleet` to the file that WEIR_FLEET_FIGURES names.
func Record(t testing.TB, table string, columns string, cells ...any) {
	t.Helper()
	row := make([]string, len(cells))
	for i, c := range cells {
		if row[i] = fmt.Sprint(c); strings.ContainsAny(row[i], "|\n") {
			t.Fatalf("BUG: cell %q", row[i])
		}
	}
	t.Logf("%s: %s\n  %s", table, columns, strings.Join(row, " | "))
	path := os.Getenv("WEIR_FLEET_FIGURES")
	if path == "" {
		return
	}
	line, err := json.Marshal(map[string]any{"table": table, "columns": strings.Split(columns, " | "), "cells": row})
	NoError(t, err)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	NoError(t, err)
	_, err = file.Write(append(line, '\n'))
	NoError(t, err)
	NoError(t, file.Close())
}

// InFull says that scenarios run at full length, as `make bench-fleet` has them do.
var InFull = os.Getenv("WEIR_FLEET_FULL") == "1"

// Lasting is how long a scenario runs.
func Lasting(short, full time.Duration) time.Duration {
	if InFull {
		return full
	}
	return short
}

func Percent(v float64) string { return fmt.Sprintf("%+.2f %%", 100*v) }

func KB(bytes float64) string { return fmt.Sprintf("%.2f", bytes/1000) }

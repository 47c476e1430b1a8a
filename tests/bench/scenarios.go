package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scenarioTable is what the tests recorded of one kind.
type scenarioTable struct {
	name    string
	columns []string
	rows    [][]string
}

// runScenarios runs black-box tests and returns what they recorded, also if they fail. The flags start with the tests' package.
func runScenarios(ctx context.Context, repo string, flags []string, env ...string) ([]*scenarioTable, error) {
	dir, err := os.MkdirTemp("", "weir-fleet-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover in the temporary directory harms nobody
	path := filepath.Join(dir, "figures")
	cmd := exec.CommandContext(ctx, "go", append([]string{"test", "-count=1", "-timeout=0", "-v"}, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = repo, os.Stderr, os.Stderr
	cmd.Env = append(append(os.Environ(), env...), "WEIR_FLEET_FIGURES="+path)
	failed := cmd.Run()
	if failed != nil {
		failed = fmt.Errorf("black-box tests: %w", failed)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, errors.Join(failed, err)
	}
	defer func() { _ = file.Close() }() // read only
	tables, err := readFigures(file)
	return tables, errors.Join(failed, err)
}

// readFigures gathers the lines that tests wrote into tables.
func readFigures(from io.Reader) ([]*scenarioTable, error) {
	var tables []*scenarioTable
	byName := map[string]*scenarioTable{}
	for in := json.NewDecoder(from); ; {
		var line struct {
			Table          string
			Columns, Cells []string
		}
		if err := in.Decode(&line); err == io.EOF {
			return tables, nil
		} else if err != nil {
			return tables, fmt.Errorf("figures: %w", err)
		}
		t := byName[line.Table]
		if t == nil {
			t = &scenarioTable{name: line.Table, columns: line.Columns}
			byName[line.Table] = t
			tables = append(tables, t)
		}
		t.rows = append(t.rows, line.Cells)
	}
}

// markdown is t with its rows as rows, or, where few have many figures, with its rows as columns.
func (t *scenarioTable) markdown() string {
	grid := append([][]string{t.columns}, t.rows...)
	if len(t.columns) > 9 {
		turned := make([][]string, len(t.columns))
		for i := range turned {
			for _, row := range grid {
				turned[i] = append(turned[i], row[i])
			}
		}
		grid = turned
		if len(t.rows) == 1 {
			grid = append([][]string{{"", ""}}, grid...)
		}
	}
	var b strings.Builder
	for i, row := range grid {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			b.WriteString("|---" + strings.Repeat("|---:", len(row)-1) + "|\n")
		}
	}
	return b.String()
}

// runRounds is runScenarios for several rounds. Each cell of the result is the median of the rounds.
func runRounds(ctx context.Context, opt *options, flags []string, env ...string) ([]*scenarioTable, error) {
	flags = append(flags, fmt.Sprint("-count=", opt.rounds))
	tables, failed := runScenarios(ctx, opt.repo, flags, env...)
	for _, t := range tables {
		if t.name == failedAssertions {
			continue
		}
		if err := t.mergeRounds(opt.rounds); err != nil {
			return nil, errors.Join(failed, err)
		}
	}
	return tables, failed
}

// failedAssertions is the table in which tests record their failures.
const failedAssertions = "Failed assertions"

// mergeRounds replaces the rows of all rounds by one row for each label. A row's label is its first cell.
func (t *scenarioTable) mergeRounds(rounds int) error {
	var labels []string
	byLabel := map[string][][]string{}
	for _, row := range t.rows {
		if byLabel[row[0]] == nil {
			labels = append(labels, row[0])
		}
		byLabel[row[0]] = append(byLabel[row[0]], row)
	}
	t.rows = nil
	for _, label := range labels {
		rows := byLabel[label]
		if len(rows) != rounds {
			return fmt.Errorf("%s: the row %q was measured %d times in %d rounds", t.name, label, len(rows), rounds)
		}
		merged := []string{label}
		for column := 1; column < len(t.columns); column++ {
			var cells []string
			for _, row := range rows {
				cells = append(cells, row[column])
			}
			merged = append(merged, medianCell(cells))
		}
		t.rows = append(t.rows, merged)
	}
	return nil
}

// medianCell returns the median of some cells, followed by their range if they differ.
func medianCell(cells []string) string {
	slices.SortStableFunc(cells, func(a, b string) int { return cmp.Compare(cellValue(a), cellValue(b)) })
	least, median, most := cells[0], cells[len(cells)/2], cells[len(cells)-1]
	if least == most {
		return median
	}
	return fmt.Sprintf("%s (%s to %s)", median, strings.TrimSuffix(least, " %"), strings.TrimSuffix(most, " %"))
}

// cellValue returns the number or duration that a cell begins with. A cell in words, such as "not in 60 s", counts as the highest.
func cellValue(cell string) float64 {
	first, _, _ := strings.Cut(cell, " ")
	if number, err := strconv.ParseFloat(first, 64); err == nil {
		return number
	}
	if d, err := time.ParseDuration(first); err == nil {
		return d.Seconds()
	}
	return math.Inf(1)
}

// findTable returns the table of that name, or nil.
func findTable(tables []*scenarioTable, name string) *scenarioTable {
	if i := slices.IndexFunc(tables, func(t *scenarioTable) bool { return t.name == name }); i >= 0 {
		return tables[i]
	}
	return nil
}

// keepColumns removes all but the first n columns.
func (t *scenarioTable) keepColumns(n int) {
	n = min(n, len(t.columns))
	t.columns = t.columns[:n]
	for i := range t.rows {
		t.rows[i] = t.rows[i][:n]
	}
}

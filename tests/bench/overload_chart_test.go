package main

import (
	"encoding/xml"
	"strings"
	"testing"
)

func goodputTables() (tables []*scenarioTable) {
	for _, name := range []string{evenTable, unevenTable} {
		t := &scenarioTable{name: name, columns: []string{"offered", "1", "4"}}
		for _, l := range chartLines {
			t.rows = append(t.rows, []string{l.row, "100.0 %", "25.0 % (20.0 to 30.0)"})
		}
		tables = append(tables, t)
	}
	return tables
}

func TestDrawGoodput(t *testing.T) {
	tables := goodputTables()
	svg, err := drawGoodput(tables)
	if err != nil {
		t.Fatal(err)
	}
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Error(err)
	}
	if n := strings.Count(svg, `points="80.0,0.0 320.0,135.0"`); n != 2*len(chartLines) {
		t.Errorf("%d lines are where the figures put them:\n%s", n, svg)
	}
	tables[1].rows = tables[1].rows[1:]
	if _, err := drawGoodput(tables); err == nil {
		t.Error("a chart was drawn although a row is missing")
	}
}

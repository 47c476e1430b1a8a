package main

import (
	"strings"
	"testing"
)

func TestFigures(t *testing.T) {
	tables, err := readFigures(strings.NewReader(`{"table":"a","columns":["x","y"],"cells":["1","2"]}
{"table":"b","columns":["1","2","3","4","5","6","7","8","9","10"],"cells":["a","b","c","d","e","f","g","h","i","j"]}
{"table":"a","columns":["x","y"],"cells":["3","4"]}
`))
	if err != nil || len(tables) != 2 {
		t.Fatalf("%v %v", tables, err)
	}
	if got, want := tables[0].markdown(), "| x | y |\n|---|---:|\n| 1 | 2 |\n| 3 | 4 |\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := tables[1].markdown(), "|  |  |\n|---|---:|\n| 1 | a |\n| 2 | b |\n"; !strings.HasPrefix(got, want) {
		t.Errorf("%q, want it to begin with %q", got, want)
	}
	if _, err := readFigures(strings.NewReader(`{"table":`)); err == nil {
		t.Error("half a line is no error")
	}
}

func TestMergeRounds(t *testing.T) {
	table := &scenarioTable{columns: []string{"case", "served", "longest", "recovered", "passed"}, rows: [][]string{
		{"a", "9.5 %", "1.2s", "not in 60 s", "5"}, {"b", "1 %", "1ms", "1 s", "5"},
		{"a", "100.0 %", "400ms", "4 s", "5"}, {"b", "1 %", "1ms", "1 s", "5"},
		{"a", "88.0 %", "35ms", "12 s", "5"}, {"b", "1 %", "1ms", "1 s", "6"},
	}}
	if err := table.mergeRounds(3); err != nil {
		t.Fatal(err)
	}
	want := "| a | 88.0 % (9.5 to 100.0) | 400ms (35ms to 1.2s) | 12 s (4 s to not in 60 s) | 5 |\n| b | 1 % | 1ms | 1 s | 5 (5 to 6) |\n"
	if got := table.markdown(); !strings.HasSuffix(got, want) {
		t.Errorf("the table does not end with %q:\n%s", want, got)
	}
	if err := table.mergeRounds(3); err == nil {
		t.Error("rows that lack two of three rounds were accepted")
	}
}

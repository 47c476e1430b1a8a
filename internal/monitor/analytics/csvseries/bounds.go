package csvseries

import (
	"fmt"
	"strings"
)

// MaxBytes is the size of the largest file that [Read] takes.
const MaxBytes = 64 << 20

// A row and a cell take many times their text.
const (
	maxLines = 2_000_000 // nearly four years of minutes
	maxCells = 10_000_000
	maxLine  = 64 << 10
)

const shorten = "export a shorter time range or fewer columns"

func checkLines(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if len(line) > maxLine {
			return fmt.Errorf("line %d is longer than the limit of %d KiB: put one timestamp and one number on each line", number, maxLine>>10)
		}
		if number > maxLines {
			return fmt.Errorf("the file exceeds the limit of %d lines: %s", maxLines, shorten)
		}
	}
	return nil
}

func checkCells(text string, comma rune) error {
	if strings.Count(text, string(comma)) > maxCells {
		return fmt.Errorf("the file exceeds the limit of %d cells: %s", maxCells, shorten)
	}
	return nil
}

package csvseries

import (
	"strings"
	"testing"
)

func TestLimits(t *testing.T) {
	for want, text := range map[string]string{
		"2000000 lines":   strings.Repeat("\n", maxLines+1),
		"10000000 cells":  strings.Repeat(strings.Repeat(",", 1000)+"\n", maxCells/1000+1),
		"limit of 64 KiB": strings.Repeat("1", maxLine+1),
		"limit of 64 MiB": strings.Repeat("1", MaxBytes+1),
	} {
		if _, _, err := Read([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestAnomaliesOfAFileWithTheNewestRowFirst(t *testing.T) {
	var in, out, notes strings.Builder
	for i := 1500; i > 0; i-- {
		fmt.Fprintf(&in, "%d;%d,5\n", 1767225600+300*i, 100+map[int]int{400: 100, 1440: 900}[i])
	}
	c := withCSV(new(cobra.Command))
	c.SetArgs([]string{"--csv", "-"})
	c.SetIn(strings.NewReader(in.String()))
	c.SetOut(&out)
	c.SetErr(&notes)
	if err := c.Execute(); err != nil {
		t.Fatal(err)
	}
	line := strings.Split(out.String(), "\n")[60]
	if !strings.HasPrefix(line, `{"time":"2026-01-06T00:00:00Z","value":1000.5,"surprise":`) || !strings.HasSuffix(line, `,"alarm":true}`) {
		t.Error(line)
	}
	if n := strings.Count(out.String(), "true"); n != 1 || !strings.Contains(notes.String(), "--warm-up 0") {
		t.Errorf("%d alarms; %s", n, &notes)
	}
}

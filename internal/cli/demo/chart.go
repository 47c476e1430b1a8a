package demo

import (
	"fmt"
	"strings"
	"time"
)

const chartWidth = 30

// chart draws a bar for each second. It uses no colors or cursor movement, so it reads the same in a log.
type chart struct {
	full int           // requests that fill the width
	note func() string // what the gateways report at this moment; optional
	last counts        // the latest bar
}

// plot sets up the chart and prints its legend.
func (s *stage) plot(full int, note func() string) {
	s.chart = chart{full: full, note: note}
	s.say("Each bar is one second, as the clients saw it:  █ admitted  ░ limited (429)  x shed or failed")
}

func (c chart) row(n counts) string {
	full := max(c.full, n.Sent, 1)
	cells := func(requests int) int { return (requests*chartWidth + full/2) / full }
	admitted, decided, all := cells(n.Admitted), cells(n.Admitted+n.Limited), cells(n.Sent)
	bar := strings.Repeat("█", admitted) + strings.Repeat("░", decided-admitted) + strings.Repeat("x", all-decided)
	return fmt.Sprintf("%-*s %4d of %d", chartWidth, bar, n.Admitted, n.Sent)
}

func (c chart) report() string {
	if c.note == nil {
		return ""
	}
	return "   " + c.note()
}

func (s *stage) draw(n counts, note string) {
	s.chart.last = n
	fmt.Fprintf(s.Out, "  %2.0f s %s%s\n", time.Since(s.began).Seconds(), s.chart.row(n), note)
}

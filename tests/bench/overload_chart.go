package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The chart has no background. Its grey and its colours have enough contrast on white and on dark pages.
const (
	chartGrey   = "#768390"
	chartWidth  = 760
	chartHeight = 322
	panelWidth  = 320
	panelHeight = 180
	panelTop    = 46
	legendTop   = 292
)

// chartLine is a row of the goodput tables that is drawn.
type chartLine struct{ row, label, colour, dashes string }

// chartLines are in the order of the legend. The dashed ones come last, so that they show where lines coincide.
var chartLines = []chartLine{
	{row: "5 weirs, fixed", label: "5 weirs, shared, size given", colour: "#2f81f7", dashes: "none"},
	{row: "5 weirs, gradient", label: "5 weirs, shared, size found", colour: "#2da44e", dashes: "none"},
	{row: "5 HAProxies", label: "5 HAProxies, size divided", colour: "#bf8700", dashes: "7 4"},
	{row: "1 weir, gradient", label: "1 weir, size found", colour: chartGrey, dashes: "2 3"},
	{row: "5 weirs, gradient, scope local", label: "5 weirs, not shared", colour: "#e5534b", dashes: "9 3 2 3"},
}

// drawGoodput draws goodput against offered load as SVG, with a panel for even traffic and one for uneven traffic.
func drawGoodput(tables []*scenarioTable) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" `+
		`font-family="system-ui, Helvetica, Arial, sans-serif" font-size="13" fill="%s">`+"\n", chartWidth, chartHeight, chartGrey)
	b.WriteString("<title>Goodput against offered load, in front of a server that slows down when crowded</title>\n")
	for i, panel := range []struct{ table, title string }{
		{evenTable, "Traffic spread evenly"},
		{unevenTable, "80 % of the traffic at one gateway"},
	} {
		t := findTable(tables, panel.table)
		if t == nil {
			return "", fmt.Errorf("%q was not measured", panel.table)
		}
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", 66+i*(panelWidth+40), panelTop)
		if err := drawPanel(&b, t, panel.title, i == 0); err != nil {
			return "", fmt.Errorf("%s: %w", t.name, err)
		}
		b.WriteString("</g>\n")
	}
	for i, l := range chartLines {
		x, y := 66+i%3*230, legendTop+i/3*20
		fmt.Fprintf(&b, `<path d="M%d %dh28" %s/><text x="%d" y="%d">%s</text>`+"\n", x, y-4, l.style(), x+36, y, l.label)
	}
	b.WriteString("</svg>\n")
	return b.String(), nil
}

func (l chartLine) style() string {
	return fmt.Sprintf(`fill="none" stroke="%s" stroke-width="2.2" stroke-linejoin="round" stroke-dasharray="%s"`, l.colour, l.dashes)
}

// drawPanel draws a table whose columns are offered loads, and whose cells are percentages.
func drawPanel(b *strings.Builder, t *scenarioTable, title string, labelsY bool) error {
	loads, err := parseFigures(t.columns[1:])
	if err != nil {
		return err
	}
	highest := slices.Max(loads)
	x := func(load float64) float64 { return panelWidth * load / highest }
	y := func(percent float64) float64 { return panelHeight * (1 - percent/100) }
	text := func(x, y float64, attributes, content string) {
		fmt.Fprintf(b, `<text x="%.0f" y="%.0f" %s>%s</text>`+"\n", x, y, attributes, content)
	}
	const centred = `text-anchor="middle"`

	text(panelWidth/2, -22, centred+` font-weight="600" font-size="14"`, title)
	for percent := 0.0; percent <= 100; percent += 25 {
		fmt.Fprintf(b, `<path d="M0 %.0fh%d" stroke="%s" opacity=".3"/>`+"\n", y(percent), panelWidth, chartGrey)
		if labelsY {
			text(-8, y(percent)+4, `text-anchor="end"`, fmt.Sprintf("%.0f %%", percent))
		}
	}
	if labelsY {
		text(-panelHeight/2, -52, centred+` transform="rotate(-90)"`, "goodput, of the capacity")
	}
	for load := 0.0; load <= highest; load++ {
		text(x(load), panelHeight+18, centred, fmt.Sprintf("%.0f×", load))
	}
	text(panelWidth/2, panelHeight+37, centred, "offered load, times the capacity")

	for _, l := range chartLines {
		i := slices.IndexFunc(t.rows, func(row []string) bool { return row[0] == l.row })
		if i < 0 {
			return fmt.Errorf("the row %q is missing", l.row)
		}
		percents, err := parseFigures(t.rows[i][1:])
		if err != nil {
			return err
		}
		var points []string
		for i, load := range loads {
			points = append(points, fmt.Sprintf("%.1f,%.1f", x(load), y(percents[i])))
		}
		fmt.Fprintf(b, `<polyline points="%s" %s/>`+"\n", strings.Join(points, " "), l.style())
	}
	return nil
}

// parseFigures reads the first number of cells such as "1.5" and "92.4 % (90.1 to 93.0)".
func parseFigures(cells []string) ([]float64, error) {
	var figures []float64
	for _, cell := range cells {
		first, _, _ := strings.Cut(cell, " ")
		figure, err := strconv.ParseFloat(first, 64)
		if err != nil {
			return nil, err
		}
		figures = append(figures, figure)
	}
	return figures, nil
}

package simulate

import (
	"bufio"
	_ "embed"
	"fmt"
	"html"
	"io"

	"weir/internal/base/printable"
)

//go:embed report.html
var pageHead string

// maxRows bounds each table of clients in HTML.
const maxRows = 200

// page writes HTML. It avoids html/template, whose reflection keeps the linker from dropping any unused method in the binary.
type page struct{ *bufio.Writer }

// line escapes every argument but integers, for use in text or in a quoted attribute.
func (p page) line(format string, args ...any) {
	for i, arg := range args {
		if _, ok := arg.(int); !ok {
			args[i] = html.EscapeString(fmt.Sprint(arg))
		}
	}
	fmt.Fprintf(p, format+"\n", args...)
}

// WriteHTML writes the report as one page that has no script and loads nothing.
func (r *Report) WriteHTML(w io.Writer) error {
	p := page{bufio.NewWriter(w)}
	fmt.Fprint(p, pageHead)
	p.line("<p>%s</p><ul>", r.summary())
	for _, policy := range r.Policies {
		p.line("<li>%s; refused %s of %s</li>", policy, printable.Number(policy.Refused), printable.Number(policy.Requests))
	}
	p.line("</ul>")
	for _, warning := range r.Warnings {
		p.line(`<p class="careful">Warning: %s</p>`, warning)
	}
	p.line("<fieldset><legend>Multiply every limit and burst by</legend>")
	for i, o := range r.WhatIf {
		checked := ""
		if o.Factor == 1 {
			checked = "checked"
		}
		p.line(`<label><input type="radio" name="factor" id="if%d" %s> <b>%s</b> %s refused</label>`, i, checked, times(o.Factor), printable.Number(o.Refused))
	}
	p.line("</fieldset>")
	for i, o := range r.WhatIf {
		p.line(`<section id="then%d"><p><b>Refused:</b> %s.`, i, r.refusals(o.Totals))
		if o.Delayed > 0 {
			p.line("<b>Delayed:</b> %s, by up to %v ms.", printable.Number(o.Delayed), o.LongestWaitMS)
		}
		if o.Tagged > 0 {
			p.line("<b>Tagged:</b> %s.", printable.Number(o.Tagged))
		}
		p.line("</p>")
		p.chart(r, o.Timeline)
		if len(o.Clients) > 0 {
			p.clients(i, o.Clients)
		}
		p.line("</section>")
	}
	p.line("</html>")
	return p.Flush()
}

const toMinute, toSecond = "2 Jan 2006 15:04", "2 Jan 2006 15:04:05"

func (p page) chart(r *Report, timeline []Period) {
	most := peaks(timeline).Requests
	p.line(`<svg viewBox="0 0 %d 200" preserveAspectRatio="none" role="img" aria-label="Requests and refusals over time">`, len(timeline))
	for x, t := range timeline {
		p.line("<g><title>%s: %s of %s refused</title>", t.Time.Format(toSecond), printable.Number(t.Refused), printable.Number(t.Requests))
		p.line(`<rect x="%d" width=".85" height="%d"/>`, x, height(t.Requests, most, 200))
		p.line(`<rect class="refused" x="%d" width=".85" height="%d"/></g>`, x, height(t.Refused, most, 200))
	}
	p.line(`</svg><p class="axis"><span>%s</span><span>Requests, with refusals in red. Peak per %s: %s</span><span>%s</span></p>`,
		r.From.Format(toMinute), r.step(), printable.Number(most), r.To.Format(toMinute))
}

func (p page) clients(section int, all []Client) {
	p.line(`<table><thead><tr><th>client</th>
<th><label><input type="radio" name="sort%[1]d" checked> refused</label></th>
<th><label><input type="radio" name="sort%[1]d" class="requests"> requests</label></th>
<th><label><input type="radio" name="sort%[1]d" class="answered"> success rate</label></th>
<th>first refusal</th><th>activity</th></tr></thead><tbody>`, section)
	shown := all[:min(len(all), maxRows)]
	for _, c := range shown {
		p.line(`<tr style="--requests: -%d; --answered: -%d">`, c.Requests, height(c.Answered, c.Requests, 1000))
		p.line("<td>%s</td><td>%s</td><td>%s</td><td>%s</td>", c.Name, printable.Number(c.Refused), printable.Number(c.Requests), percent(c.Answered, c.Requests))
		p.line("<td>%s</td><td>%s <b>%s</b></td></tr>", c.First.Format(toSecond), c.What, c.Note)
	}
	p.line("</tbody></table><p>Showing %d of %s. Select a heading to sort.</p>", len(shown), printable.Number(len(all)))
}

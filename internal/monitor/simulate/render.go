package simulate

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"weir/internal/base/printable"
	"weir/internal/config"
)

// Text returns the report for a terminal, with at most top clients.
func (r *Report) Text(top int) string {
	var b lines
	b.add("read", "%s", r.summary())
	for _, p := range r.Policies {
		if len(r.Policies) == 1 && p.Requests == r.Requests {
			b.add("policy", "%s", p)
		} else {
			b.add("policy", "%s; refused %s of %s", p, printable.Number(p.Refused), printable.Number(p.Requests))
		}
	}
	r.results(&b, top)
	return b.String()
}

// Text returns the suggestion for a terminal, with at most top clients.
func (s *Suggestion) Text(top int) string {
	var b lines
	b.add("read", "%s", s.summary())
	b.add("suggested", "%s", s.Bucket)
	b.add("policy", "%s\n", s.Policy)
	b.add("evidence", "%.4g%% of the %s needed at most %s; the suggestion is twice that, rounded up", 100*s.Share, printable.Count(s.AllGoodClients, "good client"), s.Needed)
	label := "without"
	for _, w := range s.Without {
		b.add(label, "%s the suggestion would be %s", w.Client, w.Bucket)
		label = "  and"
	}
	for _, h := range s.Halves {
		b.add("halves", "the %s half of the log's days suggests %s; in the other half, that limit refuses %d of %s (%s of their requests)",
			h.Fitted, h.Bucket, h.RefusedClients, printable.Count(h.Clients, "good client"), percent(h.Refused, h.Requests))
	}
	s.results(&b, top)
	return b.String()
}

// lines is text with labels in the margin.
type lines struct{ strings.Builder }

func (b *lines) add(label, format string, args ...any) {
	fmt.Fprintf(b, "%-10s %s\n", label, fmt.Sprintf(format, args...))
}

func (r *Report) summary() string {
	s := fmt.Sprintf("%s from %s, %s to %s", printable.Count(r.Requests, "request"), printable.Count(r.AllClients, "client"), r.From.Format("2 Jan 2006 15:04"), r.To.Format("2 Jan 2006 15:04 MST"))
	if r.Source != nil {
		if s = printable.Count(len(r.Source.Files), "file") + ", " + s; r.Source.Continued > 0 {
			s += "; " + printable.Clause(r.Source.Continued, "line is a continuation of another", "lines are continuations of other lines")
		}
	}
	return s
}

// String returns the policy in words.
func (p Policy) String() string {
	return strings.TrimSuffix(p.Name+": "+p.Allows+", by "+strings.Join(p.Dimensions, ", "), ", by ")
}

func (r *Report) refusals(t Totals) string {
	if t.Refused == 0 {
		return "none"
	}
	return fmt.Sprintf("%s (%s) from %s (%s); %s of these requests originally succeeded; %s affected", printable.Count(t.Refused, "request"), percent(t.Refused, r.Requests),
		printable.Count(t.RefusedClients, "client"), percent(t.RefusedClients, r.AllClients), printable.Number(t.RefusedAnswered), printable.Count(t.GoodClients, "good client"))
}

func (r *Report) results(b *lines, top int) {
	b.WriteByte('\n')
	b.add("refused", "%s", r.refusals(r.Totals))
	if r.Delayed > 0 {
		b.add("delayed", "%s, by up to %v", printable.Count(r.Delayed, "request"), time.Duration(r.LongestWaitMS)*time.Millisecond)
	}
	if r.Tagged > 0 {
		b.add("tagged", "%s", printable.Count(r.Tagged, "request"))
	}
	b.WriteByte('\n')
	most, bars := peaks(r.Timeline), []rune("·▁▂▃▄▅▆▇█")
	var requests, refused []rune
	for _, p := range r.Timeline {
		requests, refused = append(requests, bars[height(p.Requests, most.Requests, 8)]), append(refused, bars[height(p.Refused, most.Refused, 8)])
	}
	b.add("requests", "%s   peak per %s: %s", string(requests), r.step(), printable.Number(most.Requests))
	b.add("refused", "%s   peak per %s: %s", string(refused), r.step(), printable.Number(most.Refused))
	from := r.From.Format("2 Jan 2006 15:04")
	b.add("", "%s  %*s\n", from, max(0, len(requests)-len(from)-2), r.To.Format("2 Jan 2006 15:04"))
	if top = min(top, len(r.Clients)); top > 0 {
		w := tabwriter.NewWriter(b, 0, 0, 3, ' ', 0)
		fmt.Fprintln(w, "client\trefused\tof requests\tsuccess rate\tfirst refusal\tactivity")
		for _, c := range r.Clients[:top] {
			fmt.Fprintf(w, "%s\t%7s\t%11s\t%12s\t%s\t%s\t%s\n", c.Name, printable.Number(c.Refused), printable.Number(c.Requests), percent(c.Answered, c.Requests), c.First.Format("2 Jan 15:04:05"), c.What, c.Note)
		}
		_ = w.Flush() // into memory
		if top < len(r.Clients) {
			fmt.Fprintf(b, "and %s more\n", printable.Number(len(r.Clients)-top))
		}
		b.WriteByte('\n')
	}
	var steps []string
	for _, o := range r.WhatIf {
		result := "none"
		if o.Refused > 0 {
			result = printable.Number(o.Refused) + " refused, " + printable.Count(o.RefusedClients, "client")
		}
		steps = append(steps, times(o.Factor)+"  "+result)
	}
	b.add("what if", "%s", strings.Join(steps, "  │  "))
	for _, w := range r.Warnings {
		b.add("warning", "%s", w)
	}
}

func (r *Report) step() string {
	d := time.Duration(r.StepSeconds) * time.Second
	if d >= day {
		return printable.Count(int(d/day), "day")
	}
	return span(d)
}

func peaks(timeline []Period) (most Period) {
	for _, p := range timeline {
		most.Requests, most.Refused = max(most.Requests, p.Requests), max(most.Refused, p.Refused)
	}
	return most
}

// height scales n so that most becomes full. It rounds up, so that a single request shows.
func height(n, most, full int) int { return (n*full + max(most, 1) - 1) / max(most, 1) }

func span(d time.Duration) string { return config.Window{Every: d}.String() }

func times(factor float64) string { return strings.Replace(fmt.Sprint(factor, "×"), "0.5", "½", 1) }

func percent(n, of int) string {
	if n > 0 && 2000*n < of {
		return "< 0.1%"
	}
	return fmt.Sprintf("%.1f%%", 100*float64(n)/float64(max(1, of)))
}

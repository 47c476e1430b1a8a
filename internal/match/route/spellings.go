package route

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unsafe"
)

// Spellings finds the rules that a request misses only by the spelling of its path: see [Loosen]. It is immutable and safe for
// concurrent use.
type Spellings struct {
	table *Table
	loose Table              // has the loosened patterns of the rules that count, under their numbers in table
	blind map[int]blindRegex // their regular expressions
	first int                // the lowest of their numbers
	odd   bool               // one of them may take a loose path for another
}

// Respellable is a Head that can be asked about with another path.
type Respellable interface {
	Head
	SetPath(path string)
}

// Lookalike is a rule, and the spelling in which a request matches it.
type Lookalike struct {
	Rule    int
	Path    string
	Inexact bool // the rule's regular expression matches Path only if letter case is ignored
}

// Spellings returns the spellings of those rules of t that count, or nil if none does.
func (t *Table) Spellings(counts func(rule int) bool) *Spellings {
	s := &Spellings{table: t, blind: map[int]blindRegex{}, first: none}
	values := valuesOf(t.rules)
	for n := range t.rules {
		r := &t.rules[n]
		if !counts(n) {
			continue
		}
		loose := rule{hosts: r.hosts, path: r.path.loosened(), headers: r.headers, query: r.query}
		s.loose.add(int32(n), &loose, values)
		s.first = min(s.first, n)
		s.odd = s.odd || r.path.re != nil || r.when != nil || !slices.Equal(loose.path.segments, r.path.segments)
		if r.path.re != nil {
			s.blind[n] = newBlindRegex(r.path.re)
		}
	}
	if s.first == none {
		return nil
	}
	return s
}

// loosened returns the pattern that the loose form of p's paths has, without its regular expression.
func (p *pattern) loosened() pattern {
	loose := pattern{below: p.below}
	for _, seg := range p.segments {
		if !seg.param {
			seg.text = Loosen("/" + seg.text)[1:]
		}
		if seg.text != "" {
			loose.segments = append(loose.segments, seg)
		}
	}
	return loose
}

// blindRegex is a regular expression that is blind to spelling. One that is about a spelling stays so, or a rule that refuses
// [A-Z] or /$ would refuse every path.
type blindRegex struct {
	re           *regexp.Regexp // has its literals in any case, and its classes as they are
	togglesSlash bool           // a path may be tried with and without a trailing slash
}

// aboutTheSlash finds regular expressions such as /$, ^/api/.*/$ and [^/]$.
var aboutTheSlash = regexp.MustCompile(`((^|\.[*+]?\)?)/|\[\^/\])\$$`)

func newBlindRegex(re *regexp.Regexp) blindRegex {
	tree, _ := syntax.Parse(re.String(), syntax.Perl) // it has compiled
	var fold func(*syntax.Regexp)
	fold = func(part *syntax.Regexp) {
		if part.Op == syntax.OpLiteral {
			part.Flags |= syntax.FoldCase
		}
		for _, sub := range part.Sub {
			fold(sub)
		}
	}
	fold(tree)
	return blindRegex{regexp.MustCompile(tree.String()), !aboutTheSlash.MatchString(re.String())}
}

// Find returns, in order, the rules that would take h in another spelling. taken is the rule that matches h as it is, or -1.
// s may be nil.
func (s *Spellings) Find(h Respellable, taken int) []Lookalike {
	if s == nil {
		return nil
	}
	sent := h.Path()
	if !s.odd && isLoose(sent) || !strings.HasPrefix(sent, "/") {
		return nil
	}
	q := inquiry{Spellings: s, head: h, path: Fold(sent), taken: taken}
	hasParameters := strings.Contains(q.path, ";")
	q.fragile = taken < 0 || hasParameters || s.table.rules[taken].path.re != nil
	if !q.fragile && taken <= s.first {
		return nil
	}
	q.buf = folds.Get().(*[]byte)
	q.read(q.path)
	if hasParameters { // Express ignores letter case, but takes a semicolon for text
		q.read(strings.ReplaceAll(q.path, ";", "%3B"))
	}
	h.SetPath(sent)
	folds.Put(q.buf)
	slices.SortFunc(q.found, func(a, b Lookalike) int { return a.Rule - b.Rule })
	return q.found
}

// An inquiry is one call of Find.
type inquiry struct {
	*Spellings
	head    Respellable
	path    string // folded
	taken   int
	fragile bool // the spelling may be what made that rule match, as with /users;.css and ~\.css$, so later rules count too
	buf     *[]byte
	found   []Lookalike
}

// read finds the lookalikes of one reading of the path.
func (q *inquiry) read(path string) {
	var room [8]int32
	*q.buf = appendBare((*q.buf)[:0], path, true)
	for _, number := range q.loose.all(room[:0], q.head, view(*q.buf)) {
		n := int(number)
		isKnown := slices.ContainsFunc(q.found, func(l Lookalike) bool { return l.Rule == n })
		if isKnown || n == q.taken || n > q.taken && !q.fragile || !q.respell(n, path) {
			continue
		}
		if n < q.taken || q.taken < 0 || !q.table.Matches(q.taken, q.head) {
			respelled, re := strings.Clone(q.head.Path()), q.table.rules[n].path.re
			q.found = append(q.found, Lookalike{n, respelled, re != nil && !re.MatchString(respelled)})
		}
	}
}

// respell looks for a spelling of path that rule n matches. It leaves the head with that spelling, as a view of the buffer.
func (q *inquiry) respell(n int, path string) bool {
	r := &q.table.rules[n]
	hasSlash := strings.HasSuffix(path, "/")
	if r.path.re == nil && (r.when == nil || r.exempts) {
		return q.try(r, path, false, hasSlash)
	}

	// What a regular expression or a condition wants is unknown, so each spelling is tried.
	mayToggle := q.blind[n].togglesSlash || hasSlash && r.path.re == nil
	tryAll := func(r *rule) bool {
		return slices.ContainsFunc([]bool{false, true}, func(lower bool) bool {
			return q.try(r, path, lower, hasSlash) || mayToggle && q.try(r, path, lower, !hasSlash)
		})
	}
	blind := *r
	blind.path.re = q.blind[n].re
	if !tryAll(&blind) {
		return false
	}
	return r.path.re == nil || tryAll(r) || tryAll(&blind) // a rewrite needs the rule's own spelling, if there is one
}

// try reports whether r matches path in one spelling.
func (q *inquiry) try(r *rule, path string, lower, slash bool) bool {
	bare := appendBare((*q.buf)[:0], path, lower)
	*q.buf = r.path.appendSpelling(bare, view(bare), slash)
	respelled := Fold(view((*q.buf)[len(bare):]))
	if respelled == q.path && r.path.re == nil { // the rule has seen that
		return false
	}
	q.head.SetPath(respelled)
	return r.accepts(q.head, respelled)
}

// appendSpelling appends a bare path with p's literal segments in place of its own. slash says how a path below p ends.
func (p *pattern) appendSpelling(dst []byte, bare string, slash bool) []byte {
	start, rest := len(dst), strings.TrimSuffix(bare, "/")
	for _, seg := range p.segments {
		text := seg.text
		if rest != "" && text != "" && text[0] != ';' {
			var sent string
			if sent, rest = cutSegment(rest); seg.param {
				text = sent
			}
		} else if p.re != nil { // the slash that ends its prefix
			break
		}
		dst = append(append(dst, '/'), text...)
	}
	dst = append(dst, rest...)
	if len(dst) == start || p.below && slash {
		dst = append(dst, '/')
	}
	return dst
}

func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// all appends, in order, the rules whose hosts, segments and indexed fields match a request with a loose path.
func (t *Table) all(dst []int32, h Head, loose string) []int32 {
	for _, index := range t.indexes {
		if candidates := index.candidates(h); candidates != nil {
			dst = candidates.all(dst, h, loose)
		}
	}
	host, path := strings.TrimSuffix(h.Host(), "."), strings.TrimSuffix(loose, "/")
	dst = t.exact[host].all(dst, path)
	for i := 1; i < len(host) && len(t.wildcards) > 0; i++ {
		if host[i] == '.' {
			dst = t.wildcards[host[i+1:]].all(dst, path)
		}
	}
	dst = t.any.all(dst, path)
	if len(dst) < 2 {
		return dst
	}
	slices.Sort(dst)
	return slices.Compact(dst)
}

// all appends the rules at n and below that match rest. n may be nil.
func (n *node) all(dst []int32, rest string) []int32 {
	if n == nil {
		return dst
	}
	dst = append(dst, n.below...)
	if rest == "" {
		return append(dst, n.here...)
	}
	text, rest := cutSegment(rest)
	return n.param.all(n.literals[text].all(dst, rest), rest)
}

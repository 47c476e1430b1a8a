package modelapi

import (
	"slices"

	"weir/internal/match/expr"
	"weir/internal/match/jsonpick"
)

// responseFields says where a response has its usage. In a stream, each path has its last value.
type responseFields struct {
	input, output, cached, total []path // Each count is the sum at its paths. The input includes the cached tokens.
	written                      []path // part of the input that went into the prompt cache
	blocked                      []path // reason why the prompt was refused
	iterations                   []path // a list of objects like usage, whose sum may exceed it

	text       []path   // what an event adds to the output
	event      []path   // Every event has it, so it shows that the stream is of this kind.
	end        []path   // It is set, and not false, once the output is complete.
	endValues  []string // If there are any, end must be one of them.
	omitsZeros bool     // A complete response without counts has used no tokens.
}

// failure is where all four APIs report an error, also in the middle of a stream.
var failure = at("error")

func (f *responseFields) compile() *jsonpick.Paths {
	var all []jsonpick.Path
	add := func(like jsonpick.Path, paths []path) {
		for _, p := range paths {
			like.Steps = nil
			for _, step := range p {
				if step.Element {
					like.Steps = append(like.Steps, step.Index)
				} else {
					like.Steps = append(like.Steps, step.Name)
				}
			}
			all = append(all, like)
		}
	}
	add(jsonpick.Path{Keep: jsonpick.Value}, slices.Concat(f.input, f.output, f.cached, f.written, f.total, f.iterations, f.end))
	add(jsonpick.Path{Keep: jsonpick.Presence}, slices.Concat(f.event, f.blocked, failure))
	add(jsonpick.Path{Keep: jsonpick.Presence, IsText: true}, f.text)
	return jsonpick.Compile(all)
}

// Paths returns what Read needs of a response. It is nil for a free call.
func (c *Call) Paths() *jsonpick.Paths { return c.paths }

// Report is what a response, or its beginning, says about its tokens.
type Report struct {
	expr.Tokens
	HasUsage bool
	HasText  bool // Its output was measured, so Guess has something to go by.
	Failed   bool // The response has an error, or is a stream without its last event.
	Blocked  bool // The provider has refused the prompt, so there is no output.

	leastOutput int64
}

// Read takes the values at Paths.
func (c *Call) Read(picked jsonpick.Result) (r Report) {
	f, doc := &c.response, picked.Value
	r.Tokens, r.HasUsage = f.count(doc)
	if total, ok := sum(doc, f.total); ok {
		r.HasUsage = true

		// Some servers count a model's thinking only in the total, and some report nothing else.
		if rest := max(0, total-r.Total()); c.request.generates {
			r.Output += rest
		} else {
			r.Input += rest
		}
	}
	if iterated := f.countIterations(doc); iterated.Total() > r.Total() {
		r.Tokens = iterated
		r.HasUsage = true
	}
	r.Cached = min(r.Cached, r.Input)
	r.CacheWrite = min(r.CacheWrite, r.Input-r.Cached)
	if first(doc, f.blocked) != nil && picked.Texts == 0 {
		r.Blocked = true
		r.Output = 0
	}

	isKnown := first(doc, f.event) != nil
	hasEnded := f.end == nil || f.hasEnded(doc)
	// Without the usage, a missing finish_reason would make the whole stream free.
	lacksEnd := isKnown && picked.IsStream && !hasEnded && !c.MayLackUsage
	r.Failed = lacksEnd || first(doc, failure) != nil
	r.HasUsage = r.HasUsage || f.omitsZeros && isKnown && hasEnded && !r.Failed
	r.HasText = picked.Texts > 0
	if isFinal := r.HasUsage && hasEnded; !isFinal {
		r.leastOutput = max(picked.Texts, picked.TextBytes/bytesPerGuessedToken)
	}
	return r
}

// Guess returns the tokens of a call whose final usage is unknown. Where the server has reported less than the request and the
// events show, it guesses low.
func (r Report) Guess(e Estimate) expr.Tokens {
	t := r.Tokens
	if t.Input == 0 {
		t.Input = e.LeastInput
	}
	t.Output = max(t.Output, r.leastOutput)
	return t
}

func (f *responseFields) count(doc any) (t expr.Tokens, found bool) {
	var hasInput, hasOutput bool
	t.Input, hasInput = sum(doc, f.input)
	t.Output, hasOutput = sum(doc, f.output)
	t.Cached, _ = sum(doc, f.cached)
	t.CacheWrite, _ = sum(doc, f.written)
	return t, hasInput || hasOutput
}

// countIterations adds up the steps of a response. Anthropic's usage leaves some of them out, such as a compaction.
func (f *responseFields) countIterations(doc any) (all expr.Tokens) {
	steps, _ := first(doc, f.iterations).([]any)
	for _, step := range steps {
		t, _ := f.count(map[string]any{"usage": step})
		all.Input = min(all.Input+t.Input, maxTokens)
		all.Output = min(all.Output+t.Output, maxTokens)
		all.Cached = min(all.Cached+t.Cached, maxTokens)
		all.CacheWrite = min(all.CacheWrite+t.CacheWrite, maxTokens)
	}
	return all
}

func (f *responseFields) hasEnded(doc any) bool {
	switch mark := first(doc, f.end).(type) {
	case string:
		return mark != "" && (f.endValues == nil || slices.Contains(f.endValues, mark))
	case bool:
		return mark
	}
	return false
}

// sum adds the counts at the paths, and reports whether there was one.
func sum(doc any, paths []path) (total int64, found bool) {
	for _, p := range paths {
		if n, ok := valueAt(doc, p).(float64); ok && n >= 0 {
			total += int64(min(n, maxTokens))
			found = true
		}
	}
	return total, found
}

// first returns the first value at the paths, or nil.
func first(doc any, paths []path) any {
	for _, p := range paths {
		if v := valueAt(doc, p); v != nil {
			return v
		}
	}
	return nil
}

func valueAt(v any, p path) any {
	for _, step := range p {
		object, _ := v.(map[string]any)
		list, _ := v.([]any)
		switch {
		case !step.Element:
			v = object[step.Name]
		case step.Index < len(list):
			v = list[step.Index]
		default:
			return nil
		}
	}
	return v
}

package modelapi

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
)

const (
	defaultOutput = 4096 // tokens of a request that sets no limit
	mediumTokens  = 2000 // tokens of an image, a sound or a file, whatever its size

	// English has a little over four bytes in a token. A reservation should be too high, and a guessed charge too low.
	bytesPerReservedToken = 3
	bytesPerGuessedToken  = 5

	longestWord = 1 << 10 // bytes without a space, beyond which a string is probably no text
)

// requestFields says where a request has what its estimate depends on.
type requestFields struct {
	generates bool
	limit     []path   // of the output's tokens; the largest counts
	choices   []path   // how many outputs each prompt gets; the largest counts
	prompts   string   // a member that may be a list of prompts
	media     []string // strings that hold a medium, as "member" or "parent.member"; lists don't count as a level
}

// Estimate is what a request says about its tokens.
type Estimate struct {
	expr.Tokens       // These are reserved until the response reports the real ones.
	LeastInput  int64 // This is charged if the model is stopped before it has reported its input.
	Outputs     int64 // number of outputs, each of which may reach the request's limit

	HidesUsage bool // whether the stream needs a [UsageFilter]
}

// Estimate reads a request. It fails if a server could read a limit differently.
func (c *Call) Estimate(doc *jsondoc.Document) (e Estimate, err error) {
	f := &c.request
	size := f.measure(doc.Root())
	e.Input = (int64(len(doc.Root()))-size.mediaBytes)/bytesPerReservedToken + size.media*mediumTokens
	e.LeastInput = size.textBytes / bytesPerGuessedToken
	if !f.generates {
		return e, nil
	}
	limit, limitErr := largest(doc, f.limit, defaultOutput)
	choices, choicesErr := largest(doc, f.choices, 1)
	prompts, promptsErr := f.countPrompts(doc)
	e.HidesUsage = c.addsUsageEvent(doc)
	e.Outputs = int64(min(choices*prompts, maxTokens))
	e.Output = int64(min(limit*choices*prompts, maxTokens))
	return e, cmp.Or(limitErr, choicesErr, promptsErr)
}

// LimitField returns the field that limits a request's output, and how many input tokens it would add to the estimate if it is missing.
// The call must generate output.
func (c *Call) LimitField(doc *jsondoc.Document) (name string, addedInput int64) {
	for _, p := range c.request.limit {
		if v, _ := doc.Find(p); v != nil {
			return p[len(p)-1].Name, 0
		}
	}
	const longest = len(`, "generation_config": {"max_output_tokens": 4096}`)
	usual := c.request.limit[0]
	return usual[len(usual)-1].Name, int64(longest/bytesPerReservedToken + 1)
}

// largest returns the largest number at the paths, or fallback if there is none. Servers take 0 and -1 for "no limit", so a
// number below 1 counts as fallback.
func largest(doc *jsondoc.Document, paths []path, fallback float64) (most float64, err error) {
	for _, p := range paths {
		v, err := doc.Find(p)
		if err != nil {
			return 0, err
		}
		if v == nil {
			continue
		}
		if v.Kind() != jsondoc.Number {
			return 0, fmt.Errorf("the field %q must be a number", p[len(p)-1].Name)
		}
		n, _ := strconv.ParseFloat(string(v), 64) // A number out of range is infinite.
		if n < 1 {
			n = fallback
		}
		most = max(most, min(math.Ceil(n), maxTokens))
	}
	return cmp.Or(most, fallback), nil
}

// countPrompts returns how many prompts a request has. A list of numbers is a single prompt that is already split into tokens.
func (f *requestFields) countPrompts(doc *jsondoc.Document) (float64, error) {
	if f.prompts == "" {
		return 1, nil
	}
	list, err := doc.Member(f.prompts)
	if list.Kind() != jsondoc.Array || list.Element(0).Kind() == jsondoc.Number {
		return 1, err
	}
	return float64(max(1, list.Len())), nil
}

// promptSize describes the string values of a request.
type promptSize struct{ textBytes, media, mediaBytes int64 }

// measure takes one pass over well-formed JSON.
func (f *requestFields) measure(text []byte) (size promptSize) {
	var names [jsondoc.MaxDepth + 2][]byte // the current member of each open object
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			depth++
		case '}':
			depth--
		case '"':
			end, _ := jsondoc.SkipString(text, i) // The text is well-formed.
			content := text[i+1 : end-1]
			i = end - 1
			switch {
			case text[jsondoc.SkipSpace(text, end)] == ':':
				names[depth] = content
			case f.holdsMedium(names[depth-1], names[depth]) && isEncoded(content):
				size.media++
				size.mediaBytes += int64(len(content))
			case f.generates && isOpaque(content): // Encrypted reasoning has fewer tokens than text.
			default:
				size.textBytes += int64(len(content))
			}
		}
	}
	return size
}

func (f *requestFields) holdsMedium(parent, member []byte) bool {
	return slices.ContainsFunc(f.media, func(place string) bool {
		outer, inner, isNested := strings.Cut(place, ".")
		if !isNested {
			return place == string(member)
		}
		return outer == string(parent) && inner == string(member)
	})
}

// isOpaque reports whether a string is probably no text. Escaped Chinese and minified JSON have no spaces either.
func isOpaque(content []byte) bool {
	if len(content) <= longestWord || !isEncoded(content) {
		return false
	}
	hasEscapedLetters := bytes.Count(content, []byte(`\u`)) > bytes.Count(content, []byte(`\u00`)) // Some clients escape = and +.
	return !hasEscapedLetters && !bytes.Contains(content, []byte(`\"`))
}

// isEncoded reports whether a string may be base64 or a URL. Anthropic's text documents are in the same place as its images.
func isEncoded(content []byte) bool {
	return !bytes.ContainsFunc(content, func(c rune) bool { return c <= ' ' || c > '~' })
}

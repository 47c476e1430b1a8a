package modelapi

import (
	"bytes"
	"slices"

	"weir/internal/config"
	"weir/internal/match/jsondoc"
	"weir/internal/net/sse"
)

// An OpenAI stream reports its usage only on request, in one more event that has no choices. The gateway asks for that event, and
// removes it again unless the client has asked too.

const includeUsage = "stream_options.include_usage"

var includeUsagePath = at(includeUsage)[0]

func (c *Call) askingForUsage() *Call {
	c.asksForUsage = true
	return c.editing(config.JSONTransform{Set: []config.JSONValue{{Path: includeUsage, JSON: "true", If: "stream"}}})
}

// addsUsageEvent reports whether a stream would get a usage event that the request hasn't asked for.
func (c *Call) addsUsageEvent(doc *jsondoc.Document) bool {
	if !c.asksForUsage {
		return false
	}
	// An ambiguous field has no value here. Its request is refused if that could hide the usage.
	stream, _ := doc.Member("stream")
	asked, _ := doc.Find(includeUsagePath)
	return stream != nil && string(stream) != "false" && string(asked) != "true"
}

// WithoutStreamOptions returns the APIs for a server that rejects stream_options.
func (s Set) WithoutStreamOptions() (changed Set) {
	for _, api := range s {
		own := *api
		own.Calls = slices.Clone(api.Calls)
		for i, call := range api.Calls {
			if call.asksForUsage {
				plain := *call
				plain.asksForUsage = false
				plain.MayLackUsage = true
				own.Calls[i] = plain.editing(config.JSONTransform{Remove: []string{"stream_options"}})
			}
		}
		changed = append(changed, &own)
	}
	return changed
}

// maxHeldLine is how much of an incomplete line a UsageFilter holds back. The usage event has a few hundred bytes.
const maxHeldLine = 16 << 10

// UsageFilter removes the usage event from an event stream. It delays no complete line. The zero value is ready for use.
type UsageFilter struct {
	line       []byte // start of a line whose end hasn't arrived
	isLongLine bool   // whether the current line is passing unread
	hasDropped bool   // whether only line ends have followed the usage event
	out        []byte
}

// Take returns what the client gets for the next piece of the stream. The result is valid until the next call.
func (f *UsageFilter) Take(piece []byte) []byte {
	f.out = f.out[:0]
	for {
		if f.hasDropped {
			piece = bytes.TrimLeft(piece, "\r\n")
			f.hasDropped = len(piece) == 0
		}
		end := sse.LineLength(piece) + 1
		if end > len(piece) {
			break
		}
		f.line = append(f.line, piece[:end]...)
		f.out = append(f.out, f.EndLine()...)
		piece = piece[end:]
	}
	f.line = append(f.line, piece...)
	if f.isLongLine || len(f.line) > maxHeldLine {
		f.isLongLine = true
		f.out = append(f.out, f.line...)
		f.line = f.line[:0]
	}
	return f.out
}

// EndLine returns what is held back, unless that is the usage event. Call it at the end of the stream.
func (f *UsageFilter) EndLine() []byte {
	line := f.line
	f.hasDropped = !f.isLongLine && isUsageEvent(line)
	f.isLongLine = false
	f.line = f.line[:0]
	if f.hasDropped {
		return nil
	}
	return line
}

// isUsageEvent reports whether a line has usage, and nothing that the client needs. Some servers add the usage to the last choice.
func isUsageEvent(line []byte) bool {
	data, isData := bytes.CutPrefix(line, []byte("data:"))
	if !isData || !bytes.Contains(data, []byte(`_tokens"`)) {
		return false
	}
	var event jsondoc.Document
	if event.Parse(data) != nil {
		return false
	}
	usage, _ := event.Member("usage")
	failure, _ := event.Member("error")
	choices, err := event.Member("choices")
	return usage != nil && failure == nil && err == nil && choices.Len() == 0
}

package modelapi

import (
	"slices"
	"strings"
	"testing"
)

func TestUsageFilter(t *testing.T) {
	const usage = `"usage": {"total_tokens": 7}`
	kept := []string{
		`: keep-alive`,
		`data: {"choices": [], "prompt_filter_results": [], "usage": null}`,
		`data: {"choices": [{"delta": {"content": "` + strings.Repeat("a", 2*maxHeldLine) + `"}}]}`,
		`data: {"choices": [{"finish_reason": "stop"}], ` + usage + `}`,
		`data: {"error": {}, ` + usage + `}`,
		`data: {` + usage,
	}
	for _, dropped := range []string{`data: {"choices": [ ], ` + usage + `}`, `data:{` + usage + `,"choices":null}`} {
		for _, end := range []string{"\n\n", "\r\n\r\n", "\r\r", "\n"} {
			for _, size := range []int{1, 7, 1 << 20} {
				var f UsageFilter
				var got []byte
				before := strings.Join(kept, end) + end
				for piece := range slices.Chunk([]byte(before+dropped+end+"data: [DONE]"), size) {
					got = append(got, f.Take(piece)...)
					if len(f.line) > maxHeldLine {
						t.Fatalf("the filter holds %d bytes", len(f.line))
					}
				}
				if string(got) != before || string(f.EndLine()) != "data: [DONE]" {
					t.Errorf("with %q in pieces of %d, the stream ends with %q", end, size, got[max(0, len(got)-200):])
				}
			}
		}
	}
}

func TestOnlyUnwantedUsageIsHidden(t *testing.T) {
	for body, want := range map[string]bool{
		`{}`:                false,
		`{"stream": false}`: false,
		`{"stream": true}`:  true,

		`{"stream": true, "stream_options": {"include_usage": false}}`: true,
		`{"stream": true, "stream_options": {"include_usage": true}}`:  false,
	} {
		if got, err := estimate(chat, body); err != nil || got.HidesUsage != want {
			t.Errorf("%s: %+v, %v", body, got, err)
		}
	}
}

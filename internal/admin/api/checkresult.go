package api

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
)

// Applications send a check for each of their requests, so the usual result is encoded without reflection.

var _ usualEncoder = CheckResponse{}

func (r CheckResponse) isUsual() bool {
	isSingle := r.CheckResult != nil && r.Results == nil
	return isSingle && r.Decisions != nil && len(r.Unknown)+len(r.Skipped) == 0 && r.Block == nil
}

func (r CheckResponse) appendUsual(b []byte) []byte {
	b = strconv.AppendBool(append(b, `{"allowed":`...), r.Allowed)
	b = appendText(b, `,"key":`, r.Key)
	b = appendNumber(b, `,"limit":`, r.Limit)
	b = appendNumber(b, `,"remaining":`, r.Remaining)
	b = appendNumber(b, `,"reset_after_ms":`, r.ResetAfterMS)
	b = appendNumber(b, `,"retry_after_ms":`, r.RetryAfterMS)
	b = appendNumberIfSet(b, `,"wait_ms":`, r.WaitMS)
	b = appendText(b, `,"reason":`, r.Reason)
	b = append(b, `,"decisions":[`...)
	for i := range r.Decisions {
		if i > 0 {
			b = append(b, ',')
		}
		b = r.Decisions[i].appendJSON(b)
	}
	b = append(b, ']')
	b = appendHeaders(b, r.Headers)
	b = appendTextIfSet(b, `,"customer":`, r.Customer)
	b = appendTextIfSet(b, `,"plan":`, r.Plan)
	b = appendTextIfSet(b, `,"key_id":`, r.KeyID)
	b = appendNumberIfSet(b, `,"status":`, int64(r.Status))
	return append(b, '}')
}

func (d *CheckDecision) appendJSON(b []byte) []byte {
	b = appendText(b, `{"policy":`, d.Policy)
	b = appendNumber(b, `,"level":`, int64(d.Level))
	b = strconv.AppendBool(append(b, `,"allowed":`...), d.Allowed)
	b = appendNumber(b, `,"limit":`, d.Limit)
	b = appendNumber(b, `,"remaining":`, d.Remaining)
	b = appendText(b, `,"mode":`, d.Mode)
	b = appendTextIfSet(b, `,"action":`, d.Action)
	b = appendNumberIfSet(b, `,"cost":`, d.Cost)
	return append(b, '}')
}

func appendHeaders(b []byte, headers map[string]string) []byte {
	if len(headers) == 0 {
		return b
	}
	names := slices.AppendSeq(make([]string, 0, 8), maps.Keys(headers))
	slices.Sort(names)
	before := `,"headers":{`
	for _, name := range names {
		b = appendText(b, before, name)
		b = appendText(b, ":", headers[name])
		before = ","
	}
	return append(b, '}')
}

func appendNumber(b []byte, before string, n int64) []byte {
	return strconv.AppendInt(append(b, before...), n, 10)
}

func appendNumberIfSet(b []byte, before string, n int64) []byte {
	if n == 0 {
		return b
	}
	return appendNumber(b, before, n)
}

func appendText(b []byte, before, text string) []byte {
	b = append(b, before...)
	start := len(b)
	b = append(b, '"')
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"', c == '\\':
			b = append(b, '\\', c)
		case c < ' ', c > '~', c == '<', c == '>', c == '&':
			quoted, _ := json.Marshal(text) // A string always encodes.
			return append(b[:start], quoted...)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

func appendTextIfSet(b []byte, before, text string) []byte {
	if text == "" {
		return b
	}
	return appendText(b, before, text)
}

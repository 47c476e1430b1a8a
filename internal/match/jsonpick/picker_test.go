package jsonpick

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parse compiles paths such as "a.0.b". One that ends in ! needs only its presence, and one that ends in ? is optional.
func parse(text string) *Paths {
	var paths []Path
	for word := range strings.FieldsSeq(text) {
		p := Path{Keep: Value, Optional: strings.HasSuffix(word, "?")}
		if strings.HasSuffix(word, "!") {
			p.Keep = Presence
		}
		for name := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune(".!?", r) }) {
			if index, err := strconv.Atoi(name); err == nil {
				p.Steps = append(p.Steps, index)
			} else {
				p.Steps = append(p.Steps, name)
			}
		}
		paths = append(paths, p)
	}
	return Compile(paths)
}

// pick passes the body in pieces of the given size. It overwrites each piece afterwards, as a connection does.
func pick(paths *Paths, format Format, body string, size int, whole bool) (Result, error) {
	p := New(paths, format)
	for piece := range slices.Chunk([]byte(body), size) {
		p.Write(piece)
		clear(piece)
	}
	return p.End(whole)
}

func show(r Result, err error) string {
	if err != nil {
		return err.Error()
	}
	text, _ := json.Marshal(r.Value)
	if r.Partial {
		return string(text) + " partial"
	}
	return string(text)
}

func TestPick(t *testing.T) {
	format, whole := Document, true
	f := func(paths, body, want string) {
		t.Helper()
		for _, size := range []int{1, 2, 7, len(body) + 1} {
			if got := show(pick(parse(paths), format, body, size, whole)); got != want {
				t.Errorf("%s of %.100q in pieces of %d:\n got %s\nwant %s", paths, body, size, got, want)
			}
		}
	}
	f("a.b", `{"x":{"a":{"b":1}},"a":{"c":[2],"b":3.5e1},"b":4}`, `{"a":{"b":35}}`)
	f("a", "\xef\xbb\xbf"+`{"\u0061": [1, {"b": null}]}`, `{"a":[1,{"b":null}]}`)
	f("a", "\xef\xbb"+`{"a":1}`, ErrInvalid.Error())
	f("a.1.b", `{"a":[{"b":1},{"b":2},{"b":3}]}`, `{"a":[null,{"b":2}]}`)
	f("a! b! c!", `{"a":{"x":1},"b":"text"}`, `{"a":{},"b":true}`)
	f("a b?", `{"a":null,"b":null}`, `{"a":null}`)
	f("a.b", `{"a":{"b":1},"a":{}}`, `{"a":{}}`)
	f(".", `12`, `12`)
	f("usage.n", `{"message":{"usage":{"n":1}}}`, `{}`)
	f("a", `{"a":1`, ErrInvalid.Error())
	f("a", `{"a":1} x`, ErrInvalid.Error())
	f("a", ``, ErrInvalid.Error())
	f("a", `{"a":1e999}`, ErrInvalid.Error())
	f("a", `{"b":`+strings.Repeat("[", maxDepth)+strings.Repeat("]", maxDepth)+`}`, ErrInvalid.Error())
	long := `"` + strings.Repeat("x", MaxKept) + `"`
	f("a b!", `{`+long+`:1,"b":`+long+`,"a":2}`, `{"a":2,"b":true}`)
	f("b", `{"b":`+long+`}`, ErrTooLarge.Error())

	// Streams under the type of a document.
	f("a b", `[{"a":1,"b":2}`+"\r\n,"+`{"a":3,"b":null}]`, `{"a":3,"b":2}`)
	f("a", `[]`, `{}`)
	f("a", `[{"a":1},{"a":2`, `{"a":1} partial`)
	f("0.a", `[{"a":1},{"a":2}]`, `[{"a":1}]`)
	f("a", `{"a":1}{"a":2} {}`, `{"a":2}`)

	format = Lines
	f("a b", "{\"a\":1}\r\n\n{\"a\":9,\nnoise\n{\"b\":2}", `{"a":1,"b":2}`)
	f("a", "noise\n", ErrNoEvents.Error())

	format = Events
	for _, end := range []string{"\n", "\r\n", "\r"} {
		body := "\xef\xbb\xbfdata:{\"a\":1}\n\n: {\"a\":7}\nevent: x\ndata: {\"b\":\nid: 1\ndata: 2}\n\ndatum: {\"a\":8}\n\ndata: [DONE]\n\n"
		f("a b", strings.ReplaceAll(body, "\n", end), `{"a":1,"b":2}`)
	}
	f("a.b a.c", "data: {\"a\":{\"b\":1,\"c\":2}}\n\ndata: {\"a\":{\"b\":3,\"c\":null}}\n\ndata: {\"a\":null}\n\n", `{"a":{"b":3,"c":2}}`)
	f("a a.c", "data: {\"a\":{\"b\":1,\"c\":2}}\n\ndata: {\"a\":{\"d\":3}}\n\n", `{"a":{"c":2,"d":3}}`)
	f("a", "data: {\"a\":null}\n\n", `{}`)
	f(".", "data: {\"a\":1}\n\ndata: {\"b\":2}\n\ndata: [DONE]", `{"b":2}`)
	f("a", "data: {\"a\":1}\n\ndata: {\"a\":2,}\n\n", `{"a":1}`)
	f("a", "data: {\"a\":1}", `{"a":1}`)
	f("a", "data: {\"a\":1}\n\ndata: {\"a\":2", `{"a":1} partial`)
	f("a", "data: [DONE]\n\n", ErrNoEvents.Error())
	wrapped := "data: {\"message\":{\"usage\":{\"in\":5,\"out\":1}}}\n\ndata: {\"usage\":{\"in\":null,\"out\":9}}\n\n"
	f("usage.in usage.out", wrapped, `{"usage":{"in":5,"out":9}}`)
	f("message.usage.out usage.out", wrapped, `{"message":{"usage":{"out":1}},"usage":{"out":9}}`)
	f("usage.n", "data: {\"response\":{\"usage\":{\"n\":4}}}\n\n", `{"usage":{"n":4}}`)

	whole = false
	f("a", "data: {\"a\":1}\n\n", `{"a":1} partial`)
	f("a", "data: {", ErrCut.Error())
	format = Document
	f("a", `{"a":1}`, ErrCut.Error())
}

func TestFormatOf(t *testing.T) {
	for typ, want := range map[string]Format{
		"application/JSON": Document, "application/problem+json": Document, "application/x-ndjson": Lines,
		"application/jsonl": Lines, "Text/Event-Stream ; charset=utf-8": Events,
	} {
		if got, ok := FormatOf(typ); got != want || !ok {
			t.Errorf("%s: %d, %v", typ, got, ok)
		}
	}
	if _, ok := FormatOf("text/plain"); ok {
		t.Error("text/plain holds JSON")
	}
}

func TestMemoryDoesNotGrow(t *testing.T) {
	p := New(parse("usage.n"), Events)
	event := []byte(`data: {"text":"` + strings.Repeat("x", 1000) + `","list":[1,2.5,{}],"usage":{"n":123}}` + "\n\n")
	if allocs := testing.AllocsPerRun(5000, func() { p.Write(event) }); allocs > 0 || p.Size() > 64 {
		t.Errorf("%v allocations an event, %d bytes held", allocs, p.Size())
	}
}

// at returns the value at a path of a decoded document, or nil.
func at(v any, steps ...any) any {
	for _, step := range steps {
		object, _ := v.(map[string]any)
		list, _ := v.([]any)
		v = nil
		if name, ok := step.(string); ok {
			v = object[name]
		} else if i := step.(int); i < len(list) {
			v = list[i]
		}
	}
	return v
}

// decodeAll returns the documents at the start of text, and whether they are all of it.
func decodeAll(text string) (documents []json.RawMessage, valid bool) {
	for d := json.NewDecoder(strings.NewReader(text)); ; {
		var raw json.RawMessage
		if err := d.Decode(&raw); err != nil {
			return documents, err == io.EOF
		}
		documents = append(documents, raw)
	}
}

// frames splits a body the naive way.
func frames(format Format, body string) (texts []string) {
	body = strings.TrimPrefix(body, byteOrderMark)
	switch format {
	case Document:
		return []string{body}
	case Lines:
		return strings.Split(body, "\n")
	}
	texts = []string{""}
	for line := range strings.SplitSeq(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(body), "\n") {
		if data, ok := strings.CutPrefix(line, "data:"); ok {
			texts[len(texts)-1] += data + "\n"
		} else if line == "" {
			texts = append(texts, "")
		}
	}
	return texts
}

// FuzzPick compares with encoding/json: the same bodies are valid, and each path has the same value, however the body is cut.
func FuzzPick(f *testing.F) {
	const document = `{"a":{"b":-1.5E+3,"x":"\"\u00e9"},"c":[true,{"\u0064":[null,false,0]}],"e":{"f":{}}}`
	for format := range uint8(3) {
		f.Add(document, format, uint8(3))
		f.Add(document+"\n"+`{"a":{"b":null},"e":10}`, format, uint8(0))
		f.Add("data: "+document+"\r\n\r\ndata: {\"e\":\ndata: 1}\n\ndata: [DONE]\n\n", format, uint8(9))
	}
	wanted := [][]any{{"a", "b"}, {"c", 1, "d"}, {"e"}}
	paths := parse("a.b c.1.d e")
	paths.splits = false // TestPick has those arrays
	f.Fuzz(func(t *testing.T, body string, kind, size uint8) {
		format := Format(kind % 3)
		want, count, valid := make([]any, len(wanted)), 0, true
		for _, text := range frames(format, body) {
			var documents []json.RawMessage
			documents, valid = decodeAll(text)
			count += len(documents)
			for _, raw := range documents {
				var v any
				if json.NewDecoder(bytes.NewReader(raw)).Decode(&v) != nil {
					t.Skip("a number is out of range")
				}
				for i, steps := range wanted {
					if found := at(v, steps...); found != nil {
						want[i] = found
					}
				}
			}
		}
		got, err := pick(paths, format, body, int(size)+1, true)
		if fails := count == 0 || format == Document && count == 1 && !valid; fails != (err != nil) {
			t.Fatalf("%d documents, valid %v: %v", count, valid, err)
		}
		if err == nil && format == Document && got.Partial == valid {
			t.Fatalf("valid %v, partial %v", valid, got.Partial)
		}
		for i, steps := range wanted {
			if found := at(got.Value, steps...); err == nil && !reflect.DeepEqual(found, want[i]) {
				t.Fatalf("%v is %v, want %v", steps, found, want[i])
			}
		}
	})
}

package jsondoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"weir/internal/base/need"
)

const refused = "(refused)"

// oddBodies has the model that is read from each body.
var oddBodies = []struct{ body, model string }{
	{`{"model":"a"}`, "a"},
	{" {\n\"model\"\t:\r\"a\" } \n", "a"},
	{`{"\u006dod\u0065l":"\u0061\/\ud83d\ude00"}`, "a/😀"},
	{`{"x":{"model":"b"},"model":"a","y":"\",\"model\":\"b"}`, "a"},
	{`{"x":"\\","model":"a","x":2}`, "a"},
	{`{"model ":"b","models":"b","mode":"b","":1,"model":"a"}`, "a"},
	{`{` + strings.Repeat(`"x":1,`, maxNoted) + `"model":"a"}`, "a"},
	{`{"__proto__":{"model":"b"}}`, ""},
	{`{"model":null}`, ""},
	{`{}`, ""},
	{`{"model":"a","model":"b"}`, refused},
	{`{"model":null,"model":"b"}`, refused},
	{`{"model":"a",` + strings.Repeat(`"x":1,`, maxNoted) + `"model":"b"}`, refused},
	{`{"model":"a","mod\u0065l":"b"}`, refused},
	{`{"model":"a","MODEL":"b"}`, refused},
	{`{"Model":"b"}`, refused},
	{`{"model\u0000x":"b"}`, refused},
	{`{"model\ud800":"b"}`, refused},
	{"{\"\xffmodel\":\"b\"}", refused},
	{`{"model":"a\u0000"}`, refused},
	{`{"model":"a\r\nX: 1"}`, refused},
	{`{"model":"a\ud800"}`, refused},
	{`{"model":["b"]}`, refused},
	{`{"model":"` + strings.Repeat("a", MaxLabel+1) + `"}`, refused},
	{"\uFEFF" + `{"model":"a"}`, refused},
	{"{\x00}\x00", refused},
	{`{"model":"a"}{"model":"b"}`, refused},
	{`{"model":"a",}`, refused},
	{`{"model":"a"/*,"model":"b"*/}`, refused},
	{`{'model':'a'}`, refused},
	{`{"model":"a","n":NaN}`, refused},
	{`{"model":"a","n":01}`, refused},
	{`{"model":"a"`, refused},
	{`"{\"model\":\"b\"}"`, refused},
	{`{"x":` + strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth) + `}`, refused},
}

func read(body, path string) string {
	var d Document
	steps, _ := ParsePath(path)
	parseErr := d.Parse([]byte(body))
	v, findErr := d.Find(steps)
	text, err := v.Label()
	if errors.Join(parseErr, findErr, err) != nil {
		return refused
	}
	return text
}

func TestFind(t *testing.T) {
	f := func(body, path, want string) {
		t.Helper()
		if got := read(body, path); got != want {
			t.Errorf("%s in %q is %q, want %q", path, body, got, want)
		}
	}
	for _, odd := range oddBodies {
		f(odd.body, "model", odd.model)
	}
	f(`{"a":[ 1 , {"b":true} ]}`, "a[1].b", "true")
	f(`{"a":[ ]}`, "a[0].b", "")
	f(`{"a":[]}`, "a.b", "")
	f(`{"a":[1]}`, "a.b", refused)
	f(`{"a":{"0":1}}`, "a[0]", refused)
	f(`{"a":{"b":1},"a":{}}`, "a.b", refused)
	f(`{"a":{"b":1,"B":2}}`, "a.b", refused)
	f(`{"to\u212aenſ":1}`, "tokens", refused)
	f(`{"a":1.20e1}`, "a", "12")
	f(`{"a":-0.0}`, "a", "0")
	f(`{"a":9007199254740993}`, "a", "9007199254740993")
	f(`{"a":9007199254740993.0}`, "a", refused)
}

// TestOtherParsers checks that Node and Python find the same model in every body that is not refused.
func TestOtherParsers(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs node and python3")
	}
	need.Program(t, "node")
	need.Program(t, "python3")
	const node = `for (const line of fs.readFileSync(0, "utf8").trim().split("\n")) {
		try { console.log(JSON.stringify(JSON.parse(Buffer.from(line, "hex")).model ?? "")) } catch { console.log("null") } }`
	const python = `import json, sys
for line in sys.stdin:
    try: print(json.dumps(json.loads(bytes.fromhex(line)).get("model") or ""))
    except Exception: print("null")`
	var input []byte
	for _, odd := range oddBodies {
		input = fmt.Appendf(input, "%x\n", odd.body)
	}
	for _, parser := range []*exec.Cmd{exec.Command("node", "-e", node), exec.Command("python3", "-c", python)} {
		parser.Stdin = bytes.NewReader(input)
		out, err := parser.Output()
		if err != nil {
			t.Fatalf("%s: %v", parser.Path, err)
		}
		results := json.NewDecoder(bytes.NewReader(out))
		for _, odd := range oddBodies {
			var theirs any
			err := results.Decode(&theirs)
			if ours := read(odd.body, "model"); err != nil || ours != refused && theirs != ours {
				t.Errorf("%q: %s reads %v (%v), and weir %q", odd.body, parser.Path, theirs, err, ours)
			}
		}
	}
}

func TestEveryByteOfAString(t *testing.T) {
	for c := range 256 {
		for at := range 40 {
			body := []byte(`{"a":"` + strings.Repeat("é!#]", 8) + `"}`)
			body[6+at] = byte(c)
			if err := new(Document).Parse(body); (err == nil) != json.Valid(body) {
				t.Fatalf("%q: %v", body, err)
			}
		}
	}
}

// FuzzDocument compares with encoding/json, both for a struct, which ignores letter case, and for a map.
func FuzzDocument(f *testing.F) {
	for _, odd := range oddBodies {
		f.Add([]byte(odd.body))
		f.Add([]byte("[" + odd.body + ", {}]"))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if !IsBatch(body) {
			compareCall(t, body)
			return
		}
		var theirs []json.RawMessage
		valid := json.Unmarshal(body, &theirs) == nil
		calls, err := SplitBatch(body, len(body))
		if !errors.Is(err, ErrDepth) && (valid != (err == nil) || len(calls) != len(theirs)) {
			t.Fatalf("%d calls (%v), want %d", len(calls), err, len(theirs))
		}
		for i, call := range calls {
			if !bytes.Equal(call, theirs[i]) {
				t.Fatalf("call %s, want %s", call, theirs[i])
			}
		}
	})
}

func compareCall(t *testing.T, body []byte) {
	var d Document
	var exact map[string]json.RawMessage
	valid := json.Unmarshal(body, &exact) == nil && exact != nil
	if err := d.Parse(body); errors.Is(err, ErrDepth) || err != nil && !valid {
		return
	} else if err != nil || !valid {
		t.Fatalf("got %v, but valid is %v", err, valid)
	}
	ours, err := d.Member("model")
	if err != nil {
		return
	}
	var folded struct{ Model json.RawMessage }
	json.Unmarshal(body, &folded)
	if !reflect.DeepEqual(folded.Model, exact["model"]) || !bytes.Equal(ours, bytes.TrimPrefix(folded.Model, []byte("null"))) {
		t.Fatalf("read %s, but a struct has %s and a map %s", ours, folded.Model, exact["model"])
	}
	var text string
	if label, err := ours.Label(); err == nil && json.Unmarshal(ours, &text) == nil && label != text {
		t.Fatalf("label %q, want %q", label, text)
	}
}

// BenchmarkDimension reads the last member of a conversation. The speed should not depend on the size.
func BenchmarkDimension(b *testing.B) {
	paragraph := strings.Repeat("The quick brown fox jumps over the lazy dog. ", 5) + `Is that so?\n`
	message := `{"role":"user","content":"` + strings.Repeat(paragraph, 4) + `"}`
	for _, kB := range []int{4, 64, 1000, 16000} {
		body := []byte(`{"messages":[` + strings.Repeat(message+",", kB-1) + message + `],"max_tokens":1024,"model":"large"}`)
		b.Run(fmt.Sprint(kB, "kB"), func(b *testing.B) {
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			var d Document
			for b.Loop() {
				d.Parse(body)
				v, _ := d.Member("model")
				if text, _ := v.Label(); text != "large" {
					b.Fatal(text)
				}
			}
		})
	}
}

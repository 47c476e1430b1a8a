package api

import (
	"encoding/json"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// fill gives random values to all that v holds, so that the test covers a field that is added later.
func fill(t *rapid.T, v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, "bool"))
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(rapid.Int32().Draw(t, "number")))
	case reflect.String:
		v.SetString(rapid.OneOf(rapid.String(), rapid.StringMatching(`[ -~]*`), rapid.Just("\xff\x7f")).Draw(t, "text"))
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(t, field)
		}
	case reflect.Pointer:
		if rapid.Bool().Draw(t, "is set") {
			v.Set(reflect.New(v.Type().Elem()))
		}
	case reflect.Slice:
		for range rapid.IntRange(0, 2).Draw(t, "items") {
			v.Set(reflect.Append(v, filled(t, v.Type().Elem())))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range rapid.IntRange(0, 2).Draw(t, "members") {
			v.SetMapIndex(filled(t, v.Type().Key()), filled(t, v.Type().Elem()))
		}
	default:
		t.Fatalf("can't fill a %v", v.Type())
	}
}

func filled(t *rapid.T, kind reflect.Type) reflect.Value {
	v := reflect.New(kind).Elem()
	fill(t, v)
	return v
}

func TestCheckResultIsEncodedAsItsTagsSay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := filled(t, reflect.TypeFor[CheckResult]()).Interface().(CheckResult)
		plain := r
		plain.Unknown, plain.Skipped, plain.Block = nil, nil, nil
		for _, result := range []*CheckResult{&r, &plain} {
			response := CheckResponse{CheckResult: result}
			want, _ := json.Marshal(response)
			var b jsonBuffers
			if got := b.encode(response); string(got) != string(want)+"\n" {
				t.Fatalf("got  %swant %s", got, want)
			}
		}
	})
}

package jsoncall

import (
	"strings"
	"testing"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/internal/config"
	"weir/internal/match/body"
)

// parse expects a refusal with that text, or none if the text is empty.
func parse(t *testing.T, rules *Rules, text, refusal string) *request.Request {
	t.Helper()
	r := request.Blank(new(request.Rules), "POST", 0)
	r.Body = new(request.Body)
	reading := rules.Plan(r, new(blocklist.List), nil)
	if v := reading.Parse(r, []byte(text)); v.Refuses() != (refusal != "") || !strings.Contains(v.Detail, refusal) {
		t.Errorf("%.80s: got %q, want %q", text, v.Detail, refusal)
	}
	return r
}

func TestOnlyNeededBodiesAreRead(t *testing.T) {
	if NewRules(policy.BodyNeeds{}, Own{}, nil) != nil {
		t.Error("a body is read that nothing needs")
	}
	inShadow := Reading{BodyDemand: policy.BodyDemand{Any: true}}
	if v := inShadow.Parse(&request.Request{Facts: request.Facts{Body: new(request.Body)}}, []byte("text")); v.Refuses() {
		t.Errorf("a body that only shadow policies read gets %+v", v)
	}
	parse(t, NewRules(policy.BodyNeeds{}, Own{Dimensions: 1}, nil), "text", "expected a JSON object")
}

func TestCheckHead(t *testing.T) {
	rules := NewRules(policy.BodyNeeds{}, Own{Dimensions: 1}, &config.JSONTransform{Max: 10})
	reading := Reading{rules: rules}
	r := request.Blank(new(request.Rules), "POST", 0)
	if v := reading.CheckHead(r, 11); !strings.Contains(v.Detail, "10 bytes") {
		t.Errorf("a long body gets %+v", v)
	}
	r.Upgrade = true
	if v := reading.CheckHead(r, 0); v != noUpgrade {
		t.Errorf("an upgrade gets %+v", v)
	}
}

func TestBatches(t *testing.T) {
	rules := NewRules(policy.BodyNeeds{}, Own{Dimensions: 1}, nil)
	r := parse(t, rules, `[{"a":1}, {"a":2}]`, "")
	if all := r.Batch(); len(all) != 2 || all[0] != r || string(all[1].Body.Root()) != `{"a":2}` {
		t.Errorf("the calls are %v", all)
	}
	if parse(t, rules, `{}`, "").Batch() != nil {
		t.Error("a single call is a batch")
	}
	parse(t, rules, ` [ ] `, "the batch is empty")
	parse(t, rules, `[{},1]`, "expected a JSON object")
	parse(t, rules, "["+strings.Repeat("{},", maxPerBatch-1)+"{}]", "")
	parse(t, rules, "["+strings.Repeat("{},", maxPerBatch)+"{}]", "at most 1000 calls")
}

func TestCallsCannotEvadeEdits(t *testing.T) {
	rules := NewRules(policy.BodyNeeds{}, Own{Dimensions: 1}, nil)
	rules.edits = compileEdits([]body.Op{
		{Kind: body.Remove, Path: "meta"},
		{Kind: body.Remove, Path: "user.role"},
		{Kind: body.Set, Path: "meta.id"},
		{Kind: body.Set, Path: "items[].id"},
		{Kind: body.Set, Path: "options.usage", If: "stream"},
	})
	for _, value := range []string{`""`, `[]`, `0`, `false`} {
		parse(t, rules, `{"stream":true,"options":`+value+`}`, `"options" must be an object`)
		parse(t, rules, `{"Stream":1,"options":`+value+`}`, `"options" must be an object`)
		parse(t, rules, `{"stream":false,"options":`+value+`}`, "")
	}
	parse(t, rules, `{"stream":true,"options":null}`, "")
	parse(t, rules, `{"stream":true,"options":{"usage":[]}}`, "")
	parse(t, rules, `{"meta":1,"user":1,"items":[1],"options":1}`, "")
	parse(t, rules, `{"stream":true,"options":{},"Options":null}`, "ambiguous name")
	parse(t, rules, `{"stream":true,"options":{"usage":true,"Usage":false}}`, "ambiguous name")
	parse(t, rules, `{"user":{"Role":"admin"}}`, "ambiguous name")
	parse(t, rules, `[{}]`, "one by one")

	rules.edits = compileEdits([]body.Op{{Kind: body.Set, Path: "[].params.id"}})
	parse(t, rules, `[{},{"params":{}}]`, "")
	parse(t, rules, `[{},{"params":[1]}]`, `"params" must be an object`)
}

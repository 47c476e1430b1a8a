package servicecall

import (
	"regexp"
	"strings"
	"testing"
)

func TestOtherMembers(t *testing.T) {
	long := func(length int) string { return "k=" + strings.Repeat("v", length-2) }
	many := func(count int) string { return strings.Repeat("a=1,", count-1) + "a=1" }
	const rest = 8192 - 37 - 1 - 4096 - 1 // room after weir's member and the longest other one
	const legacy = "Correlation-Context: tenant=acme, city=New+York"
	for name, test := range map[string]struct {
		fields []string
		want   string
	}{
		"two headers":        {[]string{"baggage: a=x%2Cy;p=1, weir=old", "Baggage: b = 2"}, "a=x%2Cy;p=1,b = 2"},
		"spellings of ours":  {[]string{"baggage: WEIR=1,we%69r=2,%20weir%09=3,+weir=4,%EF%BB%BFweir=5,weir;p=6, weir =7"}, ""},
		"similar to ours":    {[]string{"baggage: weir.user=1,my-weir=2,a=weir,,"}, "weir.user=1,my-weir=2,a=weir"},
		"unusual, but valid": {[]string{"baggage: a=,b=x==,c=/%C3%A9:{} ; p ;q = 1"}, "a=,b=x==,c=/%C3%A9:{} ; p ;q = 1"},
		"bad keys":           {[]string{"baggage: alone,=1,a b=1,é=1,a;p=1,ok=1"}, "ok=1"},
		"bad values":         {[]string{`baggage: a=x y,b="x",c=x\y,d=é,ok=1`}, "ok=1"},
		"bad properties":     {[]string{"baggage: a=1;,b=1;=2,c=1;p q,d=1;p=x y,ok=1"}, "ok=1"},
		"bad escapes":        {[]string{"baggage: bad%=3,a=100%,b=%zz,c=%FF,d=%C3;p=%A9,ok=1"}, "ok=1"},
		"a long member":      {[]string{"baggage: " + long(4097) + ",ok=1"}, "ok=1"},
		"exactly full":       {[]string{"baggage: " + long(4096), "baggage: " + long(rest) + ",a="}, long(4096) + "," + long(rest)},
		"one byte more":      {[]string{"baggage: " + long(4096), "baggage: " + long(rest+1) + ",ok=1"}, long(4096) + ",ok=1"},
		"too many":           {[]string{"baggage: bad," + many(200)}, many(63)},
		".NET":               {[]string{legacy}, "tenant=acme,city=New+York"},
		".NET beside ours":   {[]string{"baggage: weir=old", legacy + ", weir=old, bad"}, "tenant=acme,city=New+York"},
		".NET beside others": {[]string{"baggage: tenant=globex", legacy}, "tenant=globex"},
		".NET, hop-by-hop":   {[]string{legacy, "Connection: correlation-context"}, ""},
	} {
		if got := Others(head(t, test.fields...), nil); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
	if got := Others(head(t, legacy), func(int) bool { return false }); got != "" {
		t.Errorf("a header that the route removes is sent on as %q", got)
	}
}

func FuzzClientCannotReplaceOrLoseTheMember(f *testing.F) {
	const key = `[ \t]*[\w!#$%&'*+.^|~\x60-]+[ \t]*`
	const value = `=[ \t]*([!#$&-+\--:<-\[\]-~]|%[[:xdigit:]]{2})*[ \t]*`
	grammar := regexp.MustCompile("^" + key + value + "(;" + key + "(" + value + ")?)*$")
	f.Add("a=1, weir=AQAAAWtJ0gAAAAAAAAAAAQAAAAAAAAAC;x", "", uint8(1))
	f.Add("a b=%,", "b=1;p, c=%zz", uint8(200))
	f.Add("a="+strings.Repeat("x", 200)+",", "", uint8(50))
	f.Fuzz(func(t *testing.T, baggage, legacy string, times uint8) {
		h := head(t, "baggage: "+strings.Repeat(baggage, int(times)), "correlation-context: "+legacy)
		Read(h, noon)
		c := sample()
		sent := string(c.AppendBaggage(nil, h, nil))
		if got := Read(head(t, "baggage: "+sent), noon); got.ID != c.ID {
			t.Errorf("%q is read as %+v, want %+v", sent, got, c)
		}
		all := strings.Split(sent, ",")
		if len(sent) > 8192 || len(all) > 64 {
			t.Errorf("the header has %d bytes and %d members, want at most 8192 and 64", len(sent), len(all))
		}
		for _, member := range all {
			if !grammar.MatchString(member) {
				t.Errorf("the malformed member %q is sent on", member)
			}
		}
	})
}

package subscription

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/customer"
)

func january(day string) time.Time {
	n, _ := strconv.Atoi(day)
	return time.Date(2000, 1, n, 0, 0, 0, 0, time.UTC)
}

// periodsOf reads a list such as "free@1 gold@5", where the numbers are days of January.
func periodsOf(text string) (periods []customer.Period) {
	for word := range strings.FieldsSeq(text) {
		plan, day, dated := strings.Cut(word, "@")
		p := customer.Period{Plan: plan}
		if dated {
			p.From = january(day)
		}
		periods = append(periods, p)
	}
	return periods
}

func TestHistoryFollowsEdits(t *testing.T) {
	for name, c := range map[string]struct{ stored, first, edits, want string }{
		"a change without a date":      {first: "a@2", edits: "9: b@2", want: "a@2 b@9"},
		"a change with a date":         {first: "a@2", edits: "9: b@5", want: "a@2 b@5"},
		"former plans are tidied away": {first: "a@2 b@5", edits: "9: b@5", want: "a@2 b@5"},
		"a date is postponed":          {first: "a@2", edits: "9: a@5", want: "a@5"},
		"a new entry is corrected":     {edits: "9: a@2, 9: b@2", want: "b@2"},
		"a new date is corrected":      {first: "a@2", edits: "9: b@5, 9: c@5", want: "a@2 c@5"},
		"a new entry is changed later": {edits: "9: a@2, 10: b@2", want: "a@2 b@10"},
		"a mistyped name is removed":   {edits: "9: a@2, 9:", want: ""},
		"an entry is put back":         {first: "a@2", edits: "9: b@2, 10:, 12: b@2", want: "a@2 b@9 @10 b@12"},
		"a move to the store":          {stored: "a@8 b@20", first: "a@2", edits: "9:", want: "a@2 b@20"},
		"a move to the file":           {stored: "a@2 @10", edits: "9: a, 12: b", want: "a@2 b@12"},
	} {
		h := NewHistory(periodsOf(c.stored))
		if c.first != "" {
			h.Begin(periodsOf(c.first))
		}
		for i, edit := range strings.Split(c.edits, ", ") {
			day, entry, _ := strings.Cut(edit, ":")
			h.Follow(periodsOf(entry), january(day).Add(time.Duration(i+1)*time.Hour))
		}
		var got []string
		for _, p := range h.Periods {
			got = append(got, fmt.Sprint(p.Plan, "@", p.From.Day()))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

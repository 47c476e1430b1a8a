package csvseries

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestSpellingsOfOnePoint(t *testing.T) {
	for _, text := range []string{
		"2026-03-22 14:05:00,1234.5",
		"\ufeffTime,Requests\r\n2026-03-22T15:05:00+01:00, \"1,234.5\"\r\n\r\n",
		"sep=;\nReport\n\nWert;Zeit\n1.234,5;22.03.2026 14:05\n1.234,5;Summe",
		"3/22/2026 2:05 pm\t1234,5",
		"date,time,n\n22/03/2026,14:05,1.2345e3",
		",at,n\n0,1774188300000,1234.5",
		"at,id,Value\n1774188300,7,1234.5\nat,id,Value\n1774188600,8,NaN",
		"2026-03-22 14:05   1234.5",
	} {
		got, _, err := Read([]byte(text), Options{})
		if len(got) != 1 || !got[0].Time.Equal(time.Date(2026, 3, 22, 14, 5, 0, 0, time.UTC)) || got[0].Value != 1234.5 {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestDoubtsAreNamed(t *testing.T) {
	for _, c := range []struct {
		text, want string
		Options
	}{
		{text: "2026-01-01,x\n2026-01-02,1", want: "up to line 1"},
		{text: "", want: "no row has"},
		{text: "01/02/2026,1", want: "--dates"},
		{"01/02/2026,1", "2026-01-02", Options{Dates: "mdy"}},
		{text: "t,a,b\n2026-01-01,1,2", want: "--column to choose the value column from: a, b"},
		{"t,a,b\n2026-01-01,1,2", "UTC 2}", Options{Column: "B"}},
		{text: "t,value\n2026-01-01,1,5", want: "more columns"},
		{text: "2026-01-01;1,234", want: `interpreted "1,234" as 1.234`},
		{text: "2026-01-01,1\n2026-01-02,x", want: `line 2: "x" is not a number`},
		{text: "2026-01-01,1\n2026-01-32,1\n2026-02-01,1", want: `line 2: "2026-01-32" is not a time`},
	} {
		if got := fmt.Sprint(Read([]byte(c.text), c.Options)); !strings.Contains(got, c.want) {
			t.Errorf("%q: %s", c.text, got)
		}
	}
}

package accesslog

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func dockerLine(stream, text string) string {
	quoted, _ := json.Marshal(text)
	return fmt.Sprintf(`{"log":%s,"stream":%q,"time":"2026-12-18T16:19:48.1Z"}`+"\n", quoted, stream)
}

func TestLogsAsPeopleHaveThem(t *testing.T) {
	const (
		at      = "2026-12-18T16:19:48.123456789+00:00 "
		notice  = "the application has started"
		request = ` "GET /a?b HTTP/1.1" 200 3 "-" "curl"`
		iis     = "#Software: Microsoft Internet Information Services 10.0\r\n#Version: 1.0\r\n#Date: 2026-12-18 16:19:00\r\n"
		withAPI = "16:19:48 200 192.0.2.7||GET|api.test|/a|b|curl"
	)
	for name, c := range map[string]struct {
		format, log string
		want        []string
	}{
		"Docker":           {"", dockerLine("stderr", notice+"\n") + dockerLine("stdout", line+"\r\n"), []string{lineRead}},
		"Docker, in parts": {"", dockerLine("stdout", line[:20]) + dockerLine("stderr", notice+"\n") + dockerLine("stdout", line[20:]+"\n"), []string{lineRead}},
		"Docker, JSON":     {"", dockerLine("stdout", weirLine+"\n"), []string{"16:19:48.013 200 ||||||||acme"}},
		"CRI, in parts":    {"", at + "stdout P " + line[:12] + "\n" + at + "stderr F " + notice + "\n" + at + "stdout F " + line[12:], []string{lineRead}},
		"CRI, pasted":      {combined, at + "stdout F " + line, []string{lineRead}},
		"IIS": {"", iis + "#Fields: date time s-ip cs-method cs-uri-stem cs-uri-query c-ip cs(User-Agent) sc-status time-taken\r\n" +
			"2026-12-18 16:19:51 10.0.0.1 GET /a+ b 192.0.2.7 My+App 200 3000\r\n" +
			iis + "#Fields: date time c-ip cs-host sc-status\r\n2026-12-18 16:19:52 ::1 api.test 404\r\n",
			[]string{"16:19:48 200 192.0.2.7||GET||/a+|b|My App", "16:19:52 404 ::1|||api.test"}},
		"host before the time":   {"", "192.0.2.7 - - api.test " + stamp + request, []string{withAPI}},
		"host after the address": {"", "192.0.2.7 api.test - - " + stamp + request, []string{withAPI}},
		"lighttpd":               {"", "192.0.2.7 api.test - " + stamp + request, []string{withAPI}},
		"quoted host":            {"", `192.0.2.7 - - "api.test" ` + stamp + request, []string{"16:19:48 200 192.0.2.7||GET|api.test|/a|b"}},
		"joined text": {`$remote_addr [$time_local] "$upstream_scheme://$upstream_host$upstream_uri" $status`,
			"::1 " + stamp + ` "http://h/a" 200`, []string{"16:19:48 200 ::1"}},
		"joined number": {`$remote_addr $msec $request_time$pipe $status`, "::1 1797610791.200 3.200. 200", []string{"16:19:48 200 ::1"}},
		"dotted date":   {"", "time;ip\n18.12.2026 16:19:48,5;::1\n8.2.2026, 9:05:00;::1", []string{"16:19:48.5 0 ::1", "09:05:00 0 ::1"}},
		"date apart":    {"", "date;time;ip\n14.03.2026;9:05:00;::1", []string{"09:05:00 0 ::1"}},
	} {
		got, s, err := readText(c.log, Options{Format: c.format})
		if err != nil || !slices.Equal(got, c.want) || s.Unread > 0 {
			t.Errorf("%s: got %q, %+v, %v; want %q", name, got, s, err, c.want)
		}
	}
}

func TestJoinedFieldIsNamed(t *testing.T) {
	f, err := pasted(&Options{Format: `$msec $http_x_tenant$http_x_key`})
	if err != nil || f.Has(Header("X-Key")) || !strings.Contains(f.Advice(Header("X-Key")), "$http_x_tenant$http_x_key") {
		t.Errorf("%v, %v", f, err)
	}
}

func TestDurations(t *testing.T) {
	var n numbers
	for text, want := range map[string]int64{
		"2.5": 2500, "2,5": 2500, "2.5 s": 2500, "2500ms": 2500, "2,500.0 ms": 2500, "0,250": 250, "1m30s": 90_000, "+3": 3000, "2.5e-1": 250,
		"00:00:02.5": 2500, "1:02:03": 3_723_000, "00:02,5": 2500, "0.100, 0.200 : 0.300": 600, "0.100, -": 100, "2 seconds": 2000,
	} {
		if got, why := n.duration([]byte(text), time.Second); got != time.Duration(want)*time.Millisecond || why != "" {
			t.Errorf("%s: %v, %s", text, got, why)
		}
	}
	for text, want := range map[string]flaw{
		"1,500": twoReadings, "02:30": noHours, "slow": notADuration, "2 weeks": notADuration, "-2": notADuration, "1.2.3": notADuration,
		"1 500": notADuration, "00:00:61": notADuration, "1797610788": tooLong,
	} {
		if _, why := n.duration([]byte(text), time.Second); why != want {
			t.Errorf("%s: %q", text, why)
		}
	}
}

func TestAmounts(t *testing.T) {
	for costs, want := range map[string]string{
		"1500.0|0.2|1,500,000|1,500.00|1.5e3": "1500 1 1500000 1500 1500",
		"1,500|2,5|1.500,0|1.500":             "2 3 1500 ", // one value shows that the comma is a decimal one
		"1.500|1.500.000|1,5E+03":             " 1500000 1500",
		"1.500,00|1.500":                      "1500 ",
		"1,500|7|many":                        " 7 ",
	} {
		log := "time;cost\n1797610788;" + strings.ReplaceAll(costs, "|", "\n1797610788;")
		var got []string
		s, err := Read([]string{"-"}, Options{Stdin: strings.NewReader(log), Want: []Field{Cost}}, func(r *Record) { got = append(got, string(r.Values[0])) })
		if err != nil || strings.Join(got, " ") != want {
			t.Fatalf("%s: %q, %v", costs, got, err)
		}
		warned := slices.ContainsFunc(s.Warnings, func(w Warning) bool { return w.Kind == "bad_value" && strings.Contains(w.Text, "thousands separator") })
		if warned != slices.Contains(got, "") {
			t.Errorf("%s: %+v", costs, s.Warnings)
		}
	}
}

func TestFractionsOfADayAreRefused(t *testing.T) {
	_, _, err := readText("time,duration\n1797610788,0.0000289\n1797610789,0.0000012", Options{})
	if err == nil || !strings.Contains(err.Error(), "fraction of a day") {
		t.Error(err)
	}
}

func TestTimesThatAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"46095,4167": "serial date", "1,79761E+12": "rounded by a spreadsheet", "03/04/2026 10:00:00": "day-first or month-first",
		"14.03.2026 10:00": "no seconds", "14.03.26 10:00:00": "two-digit year", "10:00:00": "no date", "31.02.2026 10:00:00": "is not a valid time",
	} {
		_, _, err := readText("time;ip\n"+strings.Repeat(text+";::1\n", 3), Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

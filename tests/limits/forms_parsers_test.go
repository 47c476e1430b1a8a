package limits

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/match/caseless"
	"weir/tests/harness"
)

var fieldsByPath = map[string]string{"/flat": "email", "/nested": "user[email]"}

// oddForm is a request in which FIELD stands for the name of the field that a limit reads.
type oddForm struct {
	query, headers, body string

	// If isOrdinary is set, the request must pass, and weir must read the value ann.
	isOrdinary bool
}

func oddForms() (all []oddForm) {
	for _, body := range []string{"csrf=a%2B%3D&FIELD=ann&password=%C3%A9;%&tag=1&tag=2", "ESCAPED=%61nn", "FIELD=ann&FIELD=ann", "&&FIELD=ann&"} {
		for _, charset := range []string{"", "; charset=UTF-8", "; charset=ISO-8859-1"} {
			all = append(all, oddForm{headers: formHeader + charset, body: body, isOrdinary: true})
		}
	}
	for _, body := range []string{
		"FIELD=bob&FIELD=ann", "FIELD=ann&ESCAPED=bob", "FIELD=&FIELD=ann", "FIELD=ann&FIELD", "a=1;FIELD=ann", "FIELD=ann;a=1",
		"FIELD[]=ann", "FIELD[0]=ann", "FIELD=bob&FIELD[]=ann", "a&[email]=ann&[user][email]=ann", "a&[user]x[email]=ann", "FIELD]=ann",
		"FIELDx=ann", "a&+FIELD=ann", "FIELD%00=ann", "FIELD=ann%00", "FIELD=ann%", "FIELD=%u0061nn", "FIELD=%FFann", "FIELD=a]=b",
		"FIELD=é", "FIELD=é&a=\xff", "FIELD=a+n%2Bn", "FIELD==ann", "\uFEFFFIELD=ann", "?FIELD=ann", "FIELD=ann\r\n", "user.email=ann",
		strings.Repeat("a=1&", 900) + "FIELD=ann", `{"email":"ann","user":{"email":"ann"}}`, `{"a":"&FIELD=ann&"}`,
	} {
		all = append(all, oddForm{headers: formHeader, body: body}, oddForm{body: body})
		if !strings.ContainsAny(body, "\ré\uFEFF") && !strings.Contains(body, "\xff") {
			all = append(all, oddForm{query: body, headers: formHeader, body: "a=1"})
		}
	}
	for _, suffix := range []string{
		"; charset=iso-8859-1", "; charset=utf-7", "; charset=cp037", "; charset=utf-8; charset=utf-7", "; charset*=utf-8''utf-7", ";", "+json",
		" json", ", application/json", "\r\n" + harness.JSONHeader, "\r\nContent-Encoding: identity", "\r\nContent-Encoding: gzip",
	} {
		all = append(all, oddForm{headers: formHeader + suffix, body: "FIELD=%2BAGE-nn%C3%A9"})
	}
	all = append(all,
		oddForm{query: "FIELD=ann", headers: formHeader, body: "FIELD=bob"},
		oddForm{query: "FIELD=ann", headers: harness.JSONHeader, body: "{}"},
		oddForm{headers: harness.JSONHeader, body: `{"email":"ann","user":{"email":"ann"}}`})
	return append(all, oddMultipartForms()...)
}

func oddMultipartForms() (all []oddForm) {
	const (
		header      = "Content-Type: multipart/form-data; boundary=B"
		disposition = "Content-Disposition: form-data; "
		field       = disposition + `name="FIELD"`
		ann         = "--B\n" + field + "\n\nann\n"
		other       = "--B\n" + disposition + "name=\"a\"\n\n1\n"
		end         = "--B--\n"
	)
	add := func(headers, body string, isOrdinary bool) {
		body = strings.NewReplacer("\n", "\r\n", "<LF>", "\n").Replace(body)
		all = append(all, oddForm{headers: headers, body: body, isOrdinary: isOrdinary})
	}
	add(header, other+other+ann+end, true)
	add(header+"; charset=UTF-8", ann+"--B\n"+disposition+"name=\"f\"; filename=\"é;.png\"\nContent-Type: image/png\n\n\xff\n"+end, true)
	add(header, "--B\n"+field+"\nContent-Type: text/plain; charset=UTF-8\nContent-Transfer-Encoding: 8bit\n\nann\n"+end, true)
	for _, name := range []string{`l'avion.png`, `"27\" screen.png"`, `"27%22 screen.png"`, `"a'b'.png"; filename*=utf-8''a%27b%27.png`} {
		add(header, "--B\n"+disposition+`name="f"; filename=`+name+"\n\npixels\n"+ann+end, true)
	}
	for _, contentType := range []string{"multipart/form-data; charset=utf-8", "application/json", "text/plain; charset=utf-8; format=flowed"} {
		add(header, "--B\n"+field+"\nContent-Type: "+contentType+"\n\nann\n"+end, true)
	}
	for _, delimiter := range `()<>@,:/[]?={}` {
		add(header, "--B\n"+disposition+"name=FIELD"+string(delimiter)+"x\n\nann\n"+end, false)
		add(header, "--B\n"+disposition+"name="+string(delimiter)+"\nContent-ID: FIELD\n\nann\n"+end, false)
	}
	for _, head := range []string{
		disposition + `name="a"; filename="\"; name="FIELD"`, disposition + `name="a"; filename='; name="FIELD"`,
		disposition + `name="a"; filename="FIELD`, disposition + "name=\"\"\nContent-Type: FIELD",
		disposition + "filename*=a:b; name=a\nContent-ID: FIELD", field + "\nContent-Type: application/octet-stream",
		field + `; filename=""`, field + `; filename="a"`, field + "\nContent-Transfer-Encoding: base64",
		field + "\nContent-Transfer-Encoding: quoted-printable", field + "\nContent-Type: text/plain; charset=utf-16le",
		field + "\nContent-Length: 1", field + "\n" + disposition + `name="a"`, disposition + "name=\"a\"\n" + field, "X: 1<LF>" + field,
		disposition + `name*=utf-8''ESCAPED`, disposition + `name="a"; name*=utf-8''ESCAPED`, disposition + `name*0="FIELD"`,
		disposition + `name="a"; name="FIELD"`, disposition + `name="ESCAPED"`, disposition + `name=" FIELD "`, disposition + `name=FIELD`,
		disposition + "name=\"FIELD\u00a0\"", disposition + `name="\FIELD"`, disposition + `name = "FIELD"`, disposition + `NAME="FIELD"`,
		disposition + `name='FIELD'`, disposition + `name="a\"; name="FIELD"`, disposition + "\n name=\"FIELD\"", disposition + `name="FIELD[]"`,
		`Content-Disposition: attachment; name="FIELD"`, `Content-Disposition : form-data; name="FIELD"`,
	} {
		add(header, "--B\n"+head+"\n\nYW5u=41\n"+end, false)
	}
	for _, body := range []string{
		ann, ann + "--B", "text\n" + ann + end, field + "\n\nann\n" + other + end, other + end + ann + end, other + end + field + "\n\nann",
		strings.TrimSuffix(other, "\n") + ann + end, strings.Replace(ann, "B", "B ", 1) + end, strings.Replace(ann, "B", "Bx", 1) + end,
		strings.ReplaceAll(ann+end, "\n", "<LF>"), ann + "\n" + end, strings.Replace(ann, "ann", "bob", 1) + ann + end, "\n" + ann + end,
	} {
		add(header, body, false)
	}
	for _, parameters := range []string{`boundary="B"`, "boundary=C; boundary=B", "boundary=C; boundary*=utf-8''B", "BOUNDARY=B", `boundary="\B"`, "boundary = B"} {
		add("Content-Type: multipart/form-data; "+parameters, ann+end, false)
	}
	return all
}

// request returns the form as HTTP, for a field of that name.
func (f oddForm) request(path, field string) string {
	escaped := fmt.Sprintf("%%%X", field[0]) + strings.NewReplacer("[", "%5B", "]", "%5d").Replace(field[1:])
	fill := strings.NewReplacer("FIELD", field, "ESCAPED", escaped).Replace
	head := fmt.Sprintf("POST %s?%s HTTP/1.1\r\nHost: a.test\r\nContent-Length: %d\r\n", path, fill(f.query), len(fill(f.body)))
	if f.headers != "" {
		head += f.headers + "\r\n"
	}
	return head + "\r\n" + fill(f.body)
}

// valuesFoundBy sends a request straight to an application, which may answer in HTTP/1.0.
func valuesFoundBy(t *testing.T, address, request string) (values []string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	harness.NoError(t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(conn, request)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	harness.NoError(t, err)
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusRequestURITooLong {
		return nil // The server has refused it before the application.
	}
	body, err := io.ReadAll(resp.Body)
	harness.NoError(t, err)
	if err := json.Unmarshal(body, &values); err != nil {
		t.Errorf("%q: the application answers %d %.500q", request, resp.StatusCode, body)
	}
	return values
}

// TestLongFormsAtRealParsers checks that weir refuses each form, or has counted the only value that an application finds in it.
func TestLongFormsAtRealParsers(t *testing.T) {
	need.Long(t)
	t.Parallel()
	need.Program(t, "rackup")
	need.Program(t, "php")
	apps := map[string]string{
		"Express": harness.StartNodeApp(t, "forms", nil),
		"Django":  harness.StartScript(t, nil, need.Python(t, "django"), "testdata/forms/app.py"),
		"Rack":    harness.StartScript(t, nil, "ruby", "testdata/forms/app.rb"),
		"PHP":     harness.StartScript(t, nil, "sh", "testdata/forms/php.sh"),
		"Go": harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
			r.ParseMultipartForm(1 << 20)
			json.NewEncoder(w).Encode(r.Form[fieldsByPath[r.URL.Path]])
		}).Addr,
	}
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
dimensions:
  - {name: flat, from: "form:email"}
  - {name: nested, from: ["form:user[email]", "json:user.email"]}
  - {name: flat_quoted, from: 'expr: strings.quote(flat)'}
  - {name: nested_quoted, from: 'expr: strings.quote(nested)'}
routes:
  - {name: flat, match: {path: /flat}, respond: {body: ok}, response: {set: [{name: x-read, value: "${flat_quoted}"}]}}
  - {name: nested, respond: {body: ok}, response: {set: [{name: x-read, value: "${nested_quoted}"}]}}
`, nil)
	refused, compared := 0, 0
	for path, field := range fieldsByPath {
		for _, form := range oddForms() {
			request := form.request(path, field)
			resp := harness.Dial(t, w.Addr("web")).Ask(request)
			if (resp.Status == 400 || resp.Status == 415) && !form.isOrdinary {
				refused++
				continue
			}
			var ours string
			if err := json.Unmarshal([]byte(resp.Get("X-Read")), &ours); err != nil || form.isOrdinary && ours != "ann" {
				t.Errorf("%q: weir answers %d %s, and reads %q", request, resp.Status, resp.Body, resp.Get("X-Read"))
				continue
			}
			compared++
			for name, address := range apps {
				theirs := valuesFoundBy(t, address, request)
				refusesStrayPercent := name == "Rack" && strings.Contains(form.body, "%&")
				if form.isOrdinary && len(theirs) == 0 && !refusesStrayPercent {
					t.Errorf("%q: %s finds no value", request, name)
				}
				if slices.ContainsFunc(theirs, func(value string) bool { return value != "" && value != ours }) {
					t.Errorf("%q: weir reads %q, and %s %q", request, ours, name, theirs)
				}
			}
		}
	}
	t.Logf("weir refuses %d forms, and the parsers agree with it on %d", refused, compared)
}

func TestLongNormalizeIsAsWideAsDjango(t *testing.T) {
	need.Long(t)
	t.Parallel()
	python := exec.Command(need.Python(t, "django"), "testdata/forms/names.py")
	python.Stderr = t.Output()
	out, err := python.Output()
	if err != nil {
		t.Fatalf("%v", err)
	}
	var pairs [][2]string
	if err := json.Unmarshal(out, &pairs); err != nil || len(pairs) < 1000 {
		t.Fatalf("got %d pairs: %v", len(pairs), err)
	}
	for _, pair := range pairs {
		if a, b := caseless.Normalize(pair[0]), caseless.Normalize(pair[1]); a != b {
			t.Errorf("Django takes %+q for %+q, but they become %+q and %+q", pair[0], pair[1], a, b)
		}
	}
	t.Logf("compared %d pairs", len(pairs))
}

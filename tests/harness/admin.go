package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Admin calls the admin API.
func (w *Weir) Admin(method, path, body string) (status int, answer string) {
	w.T.Helper()
	req, err := http.NewRequest(method, w.AdminURL(path), strings.NewReader(body))
	if err != nil {
		w.T.Fatal(err)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := w.Client().Do(req)
	if err != nil {
		w.T.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		w.T.Fatalf("%s %s: %v", method, path, err)
	}
	w.checkContract(resp, string(b))
	return resp.StatusCode, string(b)
}

// Call is a request to the admin address with fields of its own.
func (w *Weir) Call(method, path, body string, fields ...string) (*http.Response, string) {
	w.T.Helper()
	resp, answer := Fetch(w.T, method, w.AdminURL(path), body, fields...)
	w.checkContract(resp, answer)
	return resp, answer
}

// API calls the admin API with a JSON body, checks the status and decodes the answer.
func (w *Weir) API(method, path, body string, status int, fields ...string) (answer map[string]any, resp *http.Response, text string) {
	w.T.Helper()
	if body != "" {
		fields = append(fields, "Content-Type: application/json")
	}
	resp, text = w.Call(method, path, body, fields...)
	if resp.StatusCode != status {
		w.T.Errorf("%s %s %.200s: %d %.500s, want %d", method, path, body, resp.StatusCode, text, status)
	}
	want := "application/json"
	if status >= 400 && status != 429 {
		want = "application/problem+json"
	}
	if got := resp.Header.Get("Content-Type"); text != "" && !strings.HasPrefix(got, want) {
		w.T.Errorf("%s %s: Content-Type %q, want %s", method, path, got, want)
	}
	json.Unmarshal([]byte(text), &answer) //nolint:errcheck // a list stays nil
	return answer, resp, text
}

// APIShows checks that the answer to a call has all the parts.
func (w *Weir) APIShows(method, path, body string, status int, parts ...string) {
	w.T.Helper()
	_, _, text := w.API(method, "/api/v1/"+path, body, status)
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.T.Errorf("%s %s lacks %s: %s", method, path, part, text)
		}
	}
}

// ExpectCall makes a call below /api/v1, and returns its body.
func (w *Weir) ExpectCall(status int, call, body string, want ...string) string {
	w.T.Helper()
	method, path, _ := strings.Cut(call, " ")
	got, answer := w.Admin(method, "/api/v1/"+path, body)
	if got != status {
		w.T.Fatalf("%s: %d %s, want %d", call, got, answer, status)
	}
	for _, text := range want {
		if !strings.Contains(answer, text) {
			w.T.Errorf("%s: %s lacks %q", call, answer, text)
		}
	}
	return answer
}

func (w *Weir) DecodeAdmin(method, path string, into any) {
	w.T.Helper()
	status, body := w.Admin(method, "/api/v1/"+path, "")
	if status != 200 {
		w.T.Fatalf("%s %s: %d %s", method, path, status, body)
	}
	NoError(w.T, json.Unmarshal([]byte(body), into))
}

// ListAt returns some fields of each object in a list of an admin API response, in sorted rows. A field may be a path with dots.
func (w *Weir) ListAt(path, list, fields string) string {
	w.T.Helper()
	_, _, text := w.API("GET", "/api/v1/"+path, "", 200)
	var body any
	NoError(w.T, json.Unmarshal([]byte(text), &body))
	objects, _ := valueAt(body, list).([]any)
	var rows []string
	for _, object := range objects {
		var values []string
		for field := range strings.FieldsSeq(fields) {
			values = append(values, fmt.Sprint(valueAt(object, field)))
		}
		rows = append(rows, strings.Join(values, " "))
	}
	slices.Sort(rows)
	return strings.Join(rows, ", ")
}

// valueAt returns the part of a JSON value at a path with dots, or nil.
func valueAt(value any, path string) any {
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '.' }) {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return value
}

// Holds reports whether an answer has those values, written as JSON.
func Holds(t *testing.T, answer map[string]any, want string) {
	t.Helper()
	var w map[string]any
	NoError(t, json.Unmarshal([]byte(want), &w))
	for k, v := range w {
		if got, ok := answer[k]; !ok || fmt.Sprint(got) != fmt.Sprint(v) {
			t.Errorf("%s is %v, want %v", k, answer[k], v)
		}
	}
}

// ExplainedRemaining returns what a policy has left before the explained request.
func (w *Weir) ExplainedRemaining(question, policy string) int {
	w.T.Helper()
	_, body := w.Admin("POST", "/api/v1/explain", question)
	var answer struct {
		Policies []struct {
			Policy    string
			Remaining int
		}
	}
	NoError(w.T, json.Unmarshal([]byte(body), &answer))
	for _, p := range answer.Policies {
		if p.Policy == policy {
			return p.Remaining
		}
	}
	w.T.Fatalf("no policy %s in %s", policy, body)
	return 0
}

// queueView is a pool in GET /api/v1/backpressure, as far as it is looked at here.
type queueView struct {
	Scope string
	Fleet struct {
		Coordinator     string
		Gateways, Limit int
		Problems        []string
	}
}

func (w *Weir) Queues() []queueView {
	w.T.Helper()
	var v struct{ Queues []queueView }
	status, body := w.Admin("GET", "/api/v1/backpressure", "")
	if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 || len(v.Queues) == 0 {
		w.T.Fatalf("GET /api/v1/backpressure: %d %v %s", status, err, body)
	}
	return v.Queues
}

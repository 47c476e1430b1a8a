package api

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"weir/internal/config"
)

// everything has a field of each kind.
type everything struct {
	Condition
	Name  string   `path:"name"`
	Limit Limit    `query:"limit" default:"100" min:"1"`
	Force bool     `query:"force"`
	Tags  []string `query:"tag"`
	Body  Identity `body:"json"`
}

var echo = endpoint[everything, everything](Spec{Pattern: "PUT /echo/{name}", Role: Admin, Audit: "echo"})

// clientOf serves h until the test ends.
func clientOf(t *testing.T, h http.HandlerFunc) *Client {
	mux := http.NewServeMux()
	mux.HandleFunc("/echo/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(AdminHeader, "1")
		h(w, r)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return &Client{Address: strings.TrimPrefix(server.URL, "http://"), HTTP: server.Client()}
}

func serving(role Role, handler func(*Call, everything) (everything, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		Handle(echo, handler).Serve(w, r, Caller{Name: "test", Role: role}, slog.New(slog.DiscardHandler))
	}
}

func TestARequestArrivesAsItWasSent(t *testing.T) {
	var note string
	client := clientOf(t, serving(Admin, func(c *Call, x everything) (everything, error) {
		note = c.Write.Note
		return x, nil
	}))
	client.Note = "a & b"
	sent := everything{Name: "a/b %?ü", Limit: 7, Force: true, Tags: []string{"x,y", "&"}, Body: Identity{Name: "n"}}
	sent.IfMatch = `"3"`
	if got, err := echo.Call(t.Context(), client, sent); err != nil || !reflect.DeepEqual(got, sent) || note != client.Note {
		t.Errorf("got %+v, %v, note %q; sent %+v", got, err, note, sent)
	}
	if got, err := echo.Call(t.Context(), client, everything{Name: "a"}); err != nil || got.Limit != 100 {
		t.Errorf("the default: %+v, %v", got, err)
	}
}

func TestClientErrors(t *testing.T) {
	failing := func(err error) http.HandlerFunc {
		return serving(Admin, func(*Call, everything) (everything, error) { return everything{}, err })
	}
	saying := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, body)
		}
	}
	for _, c := range []struct {
		server http.HandlerFunc
		status int
		want   string
	}{
		{failing(fmt.Errorf("%w: no such thing", ErrNotFound)), 404, "no such thing"},
		{failing(config.Faults{{Message: "first"}, {Message: "second"}}), 422, "second"},
		{failing(errors.New("odd")), 500, "odd"},
		{serving(Viewer, nil), 403, "requires the admin role"},
		{saying(401, ""), 401, "needs a token"},
		{saying(400, "Client sent an HTTP request to an HTTPS server.\n"), 400, "use --admin https://"},
		{saying(502, "<html>"), 502, "status 502 Bad Gateway"},
		{saying(200, "<html>"), 200, "is not the admin address of a weir gateway"},
	} {
		_, err := echo.Call(t.Context(), clientOf(t, c.server), everything{Name: "a"})
		refusal, ok := errors.AsType[*StatusError](err)
		if !ok || refusal.Status != c.status || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %d with %q", err, c.status, c.want)
		}
	}
	cut := clientOf(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	if _, err := echo.Call(t.Context(), cut, everything{Name: "a"}); !errors.As(err, new(*UnreachableError)) {
		t.Errorf("a cut connection: %v", err)
	}
	if _, err := echo.Call(t.Context(), &Client{Address: "a b"}, everything{Name: "a"}); !errors.Is(err, ErrAddress) {
		t.Errorf("a bad address: %v", err)
	}
}

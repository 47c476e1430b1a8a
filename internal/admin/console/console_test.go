package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"testing"
)

func get(t *testing.T, url, field, value string) *httptest.ResponseRecorder {
	t.Helper()
	r, w := httptest.NewRequest("GET", url, nil), httptest.NewRecorder()
	r.Header.Set("Accept", "text/html")
	r.Header.Set(field, value)
	h := Handler(r)
	if h == nil {
		t.Fatalf("%s is not served", url)
	}
	h.ServeHTTP(w, r)
	return w
}

func TestFiles(t *testing.T) {
	link, sent := regexp.MustCompile(`["']\./([\w./-]+)["']`), 0
	for url := range files() {
		plain, packed := get(t, url, "Accept-Encoding", "gzip;q=0"), get(t, url, "Accept-Encoding", "br, gzip")
		sent += packed.Body.Len()
		if h := plain.Header(); h.Get("Content-Type") == "" || h.Get("Content-Security-Policy") != contentPolicy {
			t.Errorf("%s: header %v", url, h)
		}
		if w := get(t, url, "If-None-Match", plain.Header().Get("ETag")); w.Code != http.StatusNotModified {
			t.Errorf("%s: revalidation gives %d", url, w.Code)
		}
		if path.Ext(url) == ".woff2" {
			continue
		}
		z, err := gzip.NewReader(packed.Body)
		if err != nil {
			t.Fatalf("%s: %v", url, err)
		}
		if unpacked, err := io.ReadAll(z); err != nil || !bytes.Equal(unpacked, plain.Body.Bytes()) {
			t.Errorf("%s: gzip changes the content (%v)", url, err)
		}
		for _, m := range link.FindAllStringSubmatch(plain.Body.String(), -1) {
			if files()[path.Join(path.Dir(url), m[1])] == nil {
				t.Errorf("%s links to the missing %s", url, m[1])
			}
		}
	}
	if sent > 250<<10 {
		t.Errorf("the console takes %d KiB, and its budget is 250", sent>>10)
	}
}

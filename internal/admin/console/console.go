// Package console serves the operator's web console. The files in web/ are embedded and sent as they are, so building weir needs only
// Go. They hold no data: the page reads everything from the admin API.
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed web/*.html web/*.css web/*.svg web/*.js web/lib/*.js web/lib/*.txt web/fonts
var web embed.FS

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// mediaTypes is fixed here, because package mime depends on the machine's files.
var mediaTypes = map[string]string{
	".html":  "text/html; charset=utf-8",
	".css":   "text/css; charset=utf-8",
	".js":    "text/javascript; charset=utf-8",
	".txt":   "text/plain; charset=utf-8",
	".svg":   "image/svg+xml",
	".woff2": "font/woff2",
}

// Handler returns the handler for a request that asks for the console or one of its files. It returns nil for any other request.
func Handler(r *http.Request) http.Handler {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil
	}
	if strings.HasPrefix(r.URL.Path, "/console") || r.URL.Path == "/" && accepts(r, "Accept", "text/html") {
		return files()[r.URL.Path]
	}
	return nil
}

// files maps URL paths to their handlers.
var files = sync.OnceValue(func() map[string]http.Handler {
	all := map[string]http.Handler{}
	err := fs.WalkDir(web, "web", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := web.ReadFile(name)
		all["/console"+strings.TrimPrefix(name, "web")] = serve(name, content)
		if name == "web/index.html" {
			// Links stay relative, so that the console works behind a proxy that adds a path prefix.
			above := serve(name, bytes.ReplaceAll(content, []byte(`"./`), []byte(`"./console/`)))
			all["/"], all["/console"], all["/console/"] = above, above, all["/console/index.html"]
		}
		return err
	})
	if err != nil {
		panic("BUG: console: " + err.Error())
	}
	return all
})

// serve sends one file. Browsers revalidate it on each load, so an upgrade never leaves them with old modules.
func serve(name string, content []byte) http.HandlerFunc {
	etag := fmt.Sprintf(`W/"%.12x"`, sha256.Sum256(content))
	compressed := sync.OnceValue(func() []byte {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, _ = z.Write(content) // a bytes.Buffer can't fail
		_ = z.Close()
		return b.Bytes()
	})
	return func(w http.ResponseWriter, r *http.Request) {
		h, body := w.Header(), content
		h.Set("Content-Type", mediaTypes[path.Ext(name)])
		h.Set("Content-Security-Policy", contentPolicy)
		h.Set("Cache-Control", "no-cache")
		h.Set("Vary", "Accept, Accept-Encoding")
		h.Set("ETag", etag)
		if path.Ext(name) != ".woff2" && accepts(r, "Accept-Encoding", "gzip") {
			h.Set("Content-Encoding", "gzip")
			body = compressed()
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}

// accepts reports whether a header field names value with a weight above zero. Wildcards don't count.
func accepts(r *http.Request, field, value string) bool {
	for item := range strings.SplitSeq(strings.Join(r.Header.Values(field), ","), ",") {
		if name, params, _ := mime.ParseMediaType(item); name == value {
			weight, err := strconv.ParseFloat(params["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

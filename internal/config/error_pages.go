package config

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"
)

// ErrorPage is the body that browsers get with the gateway's own errors.
type ErrorPage struct {
	Status []int  `yaml:"status" doc:"status codes from 400 to 599 that get this page; default: all of them"`
	File   string `yaml:"file" required:"true" doc:"file containing the page, reloaded when it changes; at most 1MiB. Its extension determines the content type"`

	body, contentType string
}

// Content returns the file's content and its media type.
func (p *ErrorPage) Content() (body, contentType string) { return p.body, p.contentType }

// checkErrorPages checks a list of pages, and reads their files.
func (k *checker) checkErrorPages(pages []ErrorPage, path string) {
	for i := range pages {
		p, at := &pages[i], fmt.Sprintf("%s[%d]", path, i)
		if slices.ContainsFunc(p.Status, func(status int) bool { return status < 400 || status > 599 }) {
			k.fault(at+".status", "only errors can have a page: use status codes from 400 to 599")
		}
		if len(p.Status) == 0 && i < len(pages)-1 {
			k.fault(at, "this page takes every status, so the later ones are never used: move it to the end")
		}
		if p.File != "" { // An empty one is recorded as missing.
			p.body = k.readResponseFile(at+".file", p.File)
			p.contentType = contentTypeOf(p.File, p.body)
		}
	}
}

func contentTypeOf(file, body string) string {
	contentType := cmp.Or(mime.TypeByExtension(filepath.Ext(file)), http.DetectContentType([]byte(body)))
	if !utf8.ValidString(body) { // The browser then goes by the byte order mark or the page's own declaration.
		return strings.TrimSuffix(contentType, "; charset=utf-8")
	}
	return contentType
}

// ContentType returns the media type of Body, for a response whose headers give none.
func (r *Respond) ContentType() string { return cmp.Or(r.contentType, "text/plain; charset=utf-8") }

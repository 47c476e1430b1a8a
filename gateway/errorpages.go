package gateway

import (
	"net/http"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/net/http1"
)

// errorPage returns the page that the client gets with a status, or nil.
func (x *exchange) errorPage(status int) *config.ErrorPage {
	var page *config.ErrorPage
	if x.Route != nil {
		page = findPage(x.Route.Conf.ErrorPages, status)
	}
	if page == nil {
		page = findPage(x.snapshot.Conf.ErrorPages, status)
	}
	if page == nil || status < http.StatusBadRequest || x.forNginx() { // nginx passes on only short JSON.
		return nil
	}
	if accept, _ := x.request.Known(http1.Accept); !isBrowser(accept) {
		return nil
	}
	return page
}

func findPage(pages []config.ErrorPage, status int) *config.ErrorPage {
	for i := range pages {
		if p := &pages[i]; len(p.Status) == 0 || slices.Contains(p.Status, status) {
			return p
		}
	}
	return nil
}

// javaAccept begins the default Accept header of Java's HttpURLConnection.
const javaAccept = "text/html, image/gif, image/jpeg"

// isBrowser reports whether an Accept header is that of a navigation, which names HTML first.
func isBrowser(accept string) bool {
	first, _, _ := strings.Cut(accept, ",")
	return strings.EqualFold(strings.TrimSpace(first), "text/html") && !strings.HasPrefix(accept, javaAccept)
}

// addPage describes a page in h, and returns its body.
func addPage(h *http1.Head, page *config.ErrorPage) string {
	body, contentType := page.Content()
	h.Add("Content-Type", contentType)
	h.Add("Vary", "Accept")
	return body
}

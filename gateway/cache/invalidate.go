package cache

// unsafe reports whether a method may change something (RFC 9110, section 9.2.1). Methods that are not known may.
func unsafe(method string) bool {
	switch method {
	case "GET", "HEAD", "OPTIONS", "TRACE", "QUERY", "PROPFIND", "REPORT", "SEARCH":
		return false
	}
	return true
}

// Outdated appends the purges that a successful unsafe request implies (RFC 9111, section 4.4). They cover its target, and Location
// and Content-Location on the same origin.
func Outdated(dst []Purge, method string, k *Key, r Response) []Purge {
	if !unsafe(method) || r.Status() < 200 || r.Status() > 399 {
		return dst
	}
	dst = append(dst, Purge{PurgeURL, string(k.URL())})
	for _, name := range [...]string{"location", "content-location"} {
		v, ok := r.FieldValue(name, 0)
		if !ok {
			continue
		}
		var to Key
		if k.related(&to, v) && string(to.URL()) != string(k.URL()) {
			dst = append(dst, Purge{PurgeURL, string(to.URL())})
		}
	}
	return dst
}

// Invalidate purges the URLs that Outdated returns, and returns the number of responses removed. It allocates only if the target is
// stored or the response names other URLs.
func (c *Cache) Invalidate(method string, k *Key, r Response) (n int) {
	if !unsafe(method) || r.Status() < 200 || r.Status() > 399 {
		return 0
	}
	if !has(r, "location") && !has(r, "content-location") {
		return c.drop(k.URL())
	}
	for _, p := range Outdated(nil, method, k, r) {
		n += c.Purge(p)
	}
	return n
}

package cache

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// storable reports whether a response to GET may be stored at all (RFC 9111, section 3). d loses a no-store that does not count.
func (f *Flight) storable(r Response, d *directives) Fate {
	status := r.Status()
	switch {
	case status < 200, status == 206, status == 304, has(r, "content-range"), ofRequest(status), endless(r):
		return Unfit
	case d.has(mustUnderstand) && !understood(status):
		return Unfit
	case d.has(mustUnderstand): // section 5.2.2.3
		d.flags &^= noStore
	}
	switch {
	case d.has(noStore | private):
		return Forbidden
	case f.refusesCookies(r, d):
		return Cookie
	}
	return Stores
}

// endless reports whether a body is made not to end: those who wait for it would wait for nothing.
func endless(r Response) bool {
	v := mediaType(r)
	return is(v, "text/event-stream") || is(v, "multipart/x-mixed-replace")
}

// useful reports whether there is a use for s: it is fresh, or may be served stale, or can be validated and the origin wants caches to.
func (s *variant) useful(d *directives, now mono.Time) bool {
	return now < s.fresh || now < s.whileRevalidate || now < s.ifError || (s.etag != "" || s.lastModified != "") && (s.explicit || d.has(noCache))
}

// freshen makes of what is stored and of a 304 for it a response that is stored in its place (RFC 9111, section 4.3.4).
func (f *Flight) freshen(r Response, at instant) Fate {
	if v := first(r, "etag"); v != "" && !weakEqual(v, f.base.etag) {
		return Unmatched
	}
	for i := range r.Len() {
		if name, value := r.FieldAt(i); is(name, "set-cookie") {
			f.cookies = f.cookies.add(name, value)
		}
	}
	if stored := f.merge(r, at); !stored || !f.base.reusable(at.mono) {
		f.unshare(at.mono)
		f.release()
	}
	return Freshened
}

// update does the same with a response to HEAD that is of what is stored, and forgets that if it is of something else (section 4.3.5).
func (f *Flight) update(r Response, at instant) Fate {
	if r.Status() != 200 || f.base.status != 200 {
		return Unfit
	}
	n, sized := number(first(r, "content-length"))
	tag, modified := first(r, "etag"), first(r, "last-modified")
	switch {
	case tag != f.base.etag, modified != f.base.lastModified, sized && n != int64(len(f.base.body.bytes)), tag == "" && modified == "":
		f.forget()
		return Unfit
	}
	f.merge(r, at)
	return Unfit // it is to be passed on
}

// merge updates the stored response with the fields of r (section 3.2), and reports whether it has stored the result.
// Either way, f.base is then good for this request, for which it was validated.
func (f *Flight) merge(r Response, at instant) (stored bool) {
	m := merged(f.base, r, at)
	d := responseDirectives(m)
	why := f.storable(m, &d)
	s := f.assess(m, &d, at)
	if f.complete(s, m, &d, at) != Stores {
		f.forget()
		return false
	}
	s.body = f.base.body
	isForOneUser := f.sharing(s) != Stores || f.refusesCookies(r, &d)
	if why == Stores && !isForOneUser && s.useful(&d, at.mono) {
		stored = f.store(s, f.base)
	}
	// A response for one user says nothing about what the others would get.
	keepsOld := (!f.speaksForBase() || isForOneUser) && !d.has(noStore|private)
	if !stored && !keepsOld {
		f.forget()
	}
	f.base = s
	return stored
}

// A message is a response put together from fields.
type message struct {
	status        int
	names, values []string
}

func (m *message) Status() int                    { return m.status }
func (m *message) Len() int                       { return len(m.names) }
func (m *message) FieldAt(i int) (string, string) { return m.names[i], m.values[i] }
func (m *message) add(name, value string) {
	m.names, m.values = append(m.names, name), append(m.values, value)
}
func (m *message) FieldValue(name string, n int) (string, bool) {
	for i := range m.names {
		if !is(m.names[i], name) {
			continue
		}
		if n == 0 {
			return m.values[i], true
		}
		n--
	}
	return "", false
}

// merged returns what is stored with its fields replaced by those of r, but for those that r is no authority for.
func merged(old *variant, r Response, at instant) *message {
	m := &message{status: old.status}
	for name, value := range old.head.all {
		low, _ := lowerToken(name)
		if !renews(low) || !has(r, low) && low != "date" {
			m.add(name, value)
		}
	}
	for i := range r.Len() {
		if name, value := r.FieldAt(i); renews(name) && !is(name, "set-cookie") {
			m.add(name, value)
		}
	}
	if !has(r, "date") {
		m.add("Date", time.Unix(at.wall, 0).UTC().Format(imfLayout))
	}
	return m
}

// renews reports whether a 304, or a response to HEAD, replaces a field of what is stored. It does not where that tells how to read the
// body, which has not come again. Hop-by-hop fields are dealt with where it is stored.
func renews(name string) bool {
	switch {
	case is(name, "content-length"), is(name, "content-encoding"), is(name, "content-type"), is(name, "content-range"),
		is(name, "content-md5"), is(name, "content-digest"):
		return false
	}
	return true
}

// Answer returns the response to send after Begin returned Freshened.
func (f *Flight) Answer(q *Query) Answer {
	a := Answer{cache: f.cache, Outcome: Hit, why: f.why, fwdStatus: 304}
	a.serve(q, f.base)
	if len(f.cookies) > 0 {
		a.Head = slices.Concat(a.Head, f.cookies)
	}
	return a
}

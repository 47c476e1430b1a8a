package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

func (k *checker) checkCORS(r *Route, path string) {
	c := r.CORS
	if c == nil {
		return
	}
	if len(c.Origins) == 0 && !k.faultyBelow(path) {
		k.fault(path+".origins", `is empty: write for example [https://app.example.com], or ["*"] for every origin`)
	}
	for i, origin := range c.Origins {
		at := fmt.Sprintf("%s.origins[%d]", path, i)
		if origin == "*" || origin == "null" {
			if c.Credentials {
				k.fault(at, "%s with credentials would let every site act as your users: name the origins, or remove credentials", quote(origin))
			}
			continue
		}
		u, err := url.Parse(origin)
		if err != nil || u.Scheme == "" || u.Hostname() == "" ||
			strings.ContainsFunc(strings.TrimPrefix(u.Host, "*."), func(c rune) bool { return c == '*' || c > '~' }) {
			k.fault(at, "%s is not an origin: write scheme and host in ASCII, for example https://app.example.com or https://*.example.com", quote(origin))
			continue
		}
		usualPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		if sent := u.Scheme + "://" + strings.TrimSuffix(u.Host, usualPort); !strings.EqualFold(sent, origin) {
			k.fault(at, "browsers send an origin without path and default port: write %s", sent)
		}
	}
	for key, names := range map[string][]string{"methods": c.Methods, "headers": c.Headers, "expose_headers": c.ExposeHeaders} {
		for i, name := range names {
			if !isToken(name) {
				k.fault(fmt.Sprintf("%s.%s[%d]", path, key, i), "%s is not a name: write one for each item of the list", quote(name))
			}
		}
	}
	own := slices.Concat(r.Response.Set, r.Response.Add)
	for _, fixed := range []*Respond{r.Respond, r.Fallback.Respond} {
		if fixed != nil {
			own = append(own, fixed.Headers...)
		}
	}
	for _, h := range own {
		if name := strings.ToLower(h.Name); name == "access-control-allow-origin" || name == "access-control-allow-credentials" {
			k.fault(path, "the route also sets %s, and browsers refuse a response that has it twice: remove that field", h.Name)
		}
	}
}

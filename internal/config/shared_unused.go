package config

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// dropUnusedSettings turns off the shared settings that have nothing to do on r, such as compression on a redirect. own is the
// route as it is written. Its own keys stay, so the checks still report those.
func (c *Config) dropUnusedSettings(r *Route, own *yaml.Node) {
	inherits := func(key string) bool {
		_, isOwn := yamltree.Locate(own, key)
		return !isOwn
	}
	isDirect := r.respondsDirectly()
	if isDirect && inherits("compress.enabled") {
		r.Compress.Enabled = false
	}
	if isDirect && inherits("request.json") {
		r.Request.JSON = JSONTransform{Max: r.Request.JSON.Max}
	}
	if isDirect && inherits("response.json") {
		r.Response.JSON = JSONTransform{Max: r.Response.JSON.Max}
	}
	if isDirect && inherits("api") {
		r.API = ""
	}
	if !slices.Contains(r.APIs(), "openai") && inherits("omit_stream_options") {
		r.OmitStreamOptions = false
	}
	hasNothingToCache := isDirect || !r.Match.takesGET() || r.Rewrite.replacesGET()
	if hasNothingToCache && inherits("cache.enabled") {
		r.Cache.Enabled = false
	}
	lacksCaller := r.Sticky != "" && r.Auth == nil && slices.Contains(c.CallerDimensions(), r.Sticky)
	if (len(r.Split) == 0 || lacksCaller) && inherits("sticky") {
		r.Sticky = ""
	}
	if r.Rewrite.StripPrefix == "" && inherits("rewrite.forward_prefix") {
		r.Rewrite.ForwardPrefix = false
	}
}

func (r *Route) respondsDirectly() bool { return r.Respond != nil || r.Redirect != nil || r.Usage }

// takesGET reports whether m matches GET or HEAD.
func (m *Match) takesGET() bool {
	return len(m.Methods) == 0 || slices.Contains(m.Methods, "GET") || slices.Contains(m.Methods, "HEAD")
}

func (w *Rewrite) replacesGET() bool { return w.Method != "" && w.Method != "GET" }

package listeners

import (
	"slices"

	"weir/internal/admin/api"
	"weir/internal/config"
)

// Routes implements component.Component.
func (ls *Listeners) Routes() []api.Route { return []api.Route{api.Show(api.ListListeners, ls.view)} }

func (ls *Listeners) view() api.ListenersView {
	v := api.ListenersView{Listeners: []api.ListenerView{}, Certificates: []api.CertificateView{}}
	for _, l := range *ls.configured.Load() {
		v.Listeners = append(v.Listeners, ls.viewOf(l))
	}
	served, _ := ls.certificates.Served()
	for _, c := range served {
		v.Certificates = append(v.Certificates, api.CertificateView{Names: append([]string{}, c.Names...), Expires: c.NotAfter.UTC(), File: c.File})
	}
	slices.SortStableFunc(v.Certificates, func(a, b api.CertificateView) int { return a.Expires.Compare(b.Expires) })
	return v
}

func (ls *Listeners) viewOf(l config.Listener) api.ListenerView {
	v := api.ListenerView{Name: l.Name, Address: ls.Address(l), TLS: l.TLS, Protocols: []string{"HTTP/1.1"}}
	if l.HTTP2 {
		v.Protocols = append(v.Protocols, "HTTP/2")
	}
	if l.HTTP3 {
		v.Protocols = append(v.Protocols, "HTTP/3")
	}
	if s := (*ls.open.Load())[l.Address]; s != nil {
		v.Connections = s.mux.Stats().Open
	}
	return v
}

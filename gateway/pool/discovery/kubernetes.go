package discovery

import (
	"cmp"
	"context"
	"log/slog"
	"strings"

	"weir/internal/remote/kubeapi"
)

// KubernetesOptions describes a Service, and how to reach the API server.
type KubernetesOptions struct {
	Service   string
	Namespace string // empty: the pod's own, or "default" with APIServer
	Port      string // a port's name, the pods' number, or empty for the only one
	Family    string // ipv4 or ipv6; anything else chooses by itself

	APIServer     string // URL; empty for the pod's own cluster and service account, which also replace the files below
	TokenFile     string
	CA, Cert, Key string

	Log *slog.Logger // Log gets the messages about a whole namespace or API server, and may be nil.
}

// Kubernetes returns a source that follows a Service's EndpointSlices. It connects to nothing, and needs no cluster.
// The sources of one namespace share a watch.
func Kubernetes(o KubernetesOptions) Source { return newService(o, kubeapi.ServiceAccountDir) }

type service struct {
	name      string
	namespace namespaceID
	selection selection
	log       *slog.Logger
}

func newService(o KubernetesOptions, accountDir string) *service {
	access := kubeapi.Access{
		Server:    strings.TrimSuffix(o.APIServer, "/"),
		TokenFile: o.TokenFile,
		CA:        o.CA,
		Cert:      o.Cert,
		Key:       o.Key,
	}
	var own string
	if access.Server == "" {
		access, own = kubeapi.OfPod(accountDir)
	}
	namespace := cmp.Or(o.Namespace, own, "default")
	return &service{
		name:      o.Service,
		namespace: namespaceID{access: access, name: namespace},
		selection: selection{host: o.Service + "." + namespace + ".svc", port: o.Port, family: o.Family},
		log:       cmp.Or(o.Log, slog.New(slog.DiscardHandler)),
	}
}

func (s *service) String() string {
	text := "Service " + s.namespace.name + "/" + s.name
	if s.selection.port != "" {
		text += ":" + s.selection.port
	}
	return text
}

func (s *service) follow(ctx context.Context, w *Watcher) {
	n := acquireNamespace(s.namespace, s.log)
	defer n.release()
	changed := n.subscribe(s.name)
	defer n.unsubscribe(s.name, changed)
	for {
		switch all, isListed, problem := n.slicesOf(s.name); {
		case isListed:
			a := s.selection.endpoints(all)
			a.doubt = problem
			a.isLogged = problem != nil
			w.found(a)
		case problem != nil:
			w.found(answer{endpoints: w.State().Endpoints, doubt: problem, isLogged: true})
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// Package kubeapi lists and watches objects at a Kubernetes API server.
//
// All followers in a process that have the same [Access] share one HTTP/2 connection, and pings tell when it is dead.
// The package only reads, and knows no object types.
package kubeapi

import (
	"cmp"
	"net"
	"os"
	"path/filepath"

	"weir/internal/files/textfile"
)

// ServiceAccountDir is where Kubernetes mounts a pod's service account.
const ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const maxToken = 1 << 20

// Access names an API server and the files with the credentials for it. It is comparable.
type Access struct {
	Server        string // Server is a URL without a trailing slash, or empty if there is no server.
	TokenFile     string
	CA, Cert, Key string

	isOfPod bool
}

// OfPod returns the access of the service account in dir, and the pod's namespace. Both are empty outside a pod.
func OfPod(dir string) (access Access, namespace string) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return Access{}, ""
	}
	namespace, _ = readLine(filepath.Join(dir, "namespace")) // The token is missing too then, which a request reports.
	return Access{
		Server:    "https://" + net.JoinHostPort(host, cmp.Or(os.Getenv("KUBERNETES_SERVICE_PORT"), "443")),
		TokenFile: filepath.Join(dir, "token"),
		CA:        filepath.Join(dir, "ca.crt"),
		isOfPod:   true,
	}, namespace
}

func readLine(path string) (string, error) {
	data, err := textfile.ReadFile(path, maxToken)
	if err != nil {
		return "", err
	}
	return textfile.Secret(string(data))
}

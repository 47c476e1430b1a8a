// Package kubernetes tests the Helm chart and discovery in a cluster that runs on one machine. Run it with make test-kubernetes.
//
// etcd, the API server with RBAC and Pod Security, the controllers, kube-proxy, CoreDNS, helm and kubectl are the real programs.
// The scheduler and the kubelet are stood in for: a pod is a process with its own address, user and root directory, and every
// image is the weir binary under test. Image pulls, resource limits and storage drivers are not covered.
//
// The test binary runs itself again in new network, mount and process namespaces. No route leads out of them, and everything in
// them ends with the tests.
package kubernetes

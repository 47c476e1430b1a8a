package workload

import (
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"weir/internal/config/bundle"
)

// These are the keys of the Secret that [Fleet.Keys] describes. The chart's Secret has the same.
const (
	adminToken = "admin-token"
	clusterKey = "cluster-key"
	sealKey    = "seal-key"
	hashKey    = "hash-key"
)

// Keys returns the Secret with the fleet's keys, whose values are empty. The caller fills them with random keys, and creates the
// Secret once. It has no owner and no [ControllerLabel], because data in PostgreSQL needs the keys after the Gateway is gone.
func (f *Fleet) Keys() *corev1.Secret {
	secret := &corev1.Secret{
		ObjectMeta: f.owned(keysSuffix),
		Data:       map[string][]byte{adminToken: {}, clusterKey: {}, sealKey: {}, hashKey: {}},
	}
	secret.OwnerReferences = nil
	delete(secret.Labels, ControllerLabel)
	return secret
}

func (f *Fleet) configSecret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: f.owned(configSuffix), Data: map[string][]byte{bundle.SecretKey: f.Files.Pack()}}
}

// permissions lets the pods read their own configuration and their backends' EndpointSlices, and nothing else.
func (f *Fleet) permissions() []client.Object {
	account := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: f.Gateway.Namespace, Name: f.name()}}
	objects := []client.Object{
		&corev1.ServiceAccount{ObjectMeta: f.owned("")},
		&rbacv1.Role{ObjectMeta: f.owned(""), Rules: []rbacv1.PolicyRule{{
			APIGroups:     []string{corev1.GroupName},
			Resources:     []string{"secrets"},
			ResourceNames: []string{f.name() + configSuffix},
			Verbs:         []string{"get", "list", "watch"},
		}}},
		&rbacv1.RoleBinding{
			ObjectMeta: f.owned(""),
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: f.name()},
			Subjects:   account,
		},
	}
	for _, namespace := range f.BackendNamespaces {
		// An owner must be in the same namespace, so the controller deletes these itself.
		meta := f.metadata()
		meta.Namespace = namespace
		meta.Name = f.Gateway.Namespace + ":" + f.name() + ":discovery"
		objects = append(objects, &rbacv1.RoleBinding{
			ObjectMeta: meta,
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: f.DiscoveryRole},
			Subjects:   account,
		})
	}
	return objects
}

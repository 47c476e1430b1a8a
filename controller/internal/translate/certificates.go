package translate

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/internal/files/pemfile"
)

// CAKey is the key of a ConfigMap or Secret that holds CA certificates.
const CAKey = "ca.crt"

// file is a file for a bundle. Its name depends on its content, so a renewed certificate changes the configuration.
type file struct {
	name    string
	content []byte
}

func newFile(content []byte, extension string) file {
	sum := sha256.Sum256(content)
	return file{name: fmt.Sprintf("%x%s", sum[:16], extension), content: content}
}

// keyPair is a certificate chain with its private key.
type keyPair struct{ cert, key file }

// keyPair reads a TLS Secret. invalid is the reason to report, unless the problem is a missing grant.
func (x *index) keyPair(from referrer, ref gatewayv1.SecretObjectReference, invalid string) (*keyPair, *problem) {
	group, kind := ptr.Deref(ref.Group, corev1.GroupName), ptr.Deref(ref.Kind, kindSecret)
	if group != corev1.GroupName || kind != kindSecret {
		return nil, problemf(invalid, `the reference has the group %q and the kind %q: use "" and Secret`, group, kind)
	}
	key := referenced(from.namespace, ref.Namespace, ref.Name)
	if p := x.checkGrant(from, kindSecret, key); p != nil {
		return nil, p
	}
	secret := x.secrets[key]
	if secret == nil {
		return nil, problemf(invalid, "the Secret %s does not exist", key)
	}
	cert := pemfile.File{Name: corev1.TLSCertKey, Data: secret.Data[corev1.TLSCertKey]}
	private := pemfile.File{Name: corev1.TLSPrivateKeyKey, Data: secret.Data[corev1.TLSPrivateKeyKey]}
	if _, _, err := pemfile.KeyPair(cert, private); err != nil {
		return nil, problemf(invalid, "Secret %s: %v", key, err)
	}
	return &keyPair{cert: newFile(cert.Data, ".crt"), key: newFile(private.Data, ".key")}, nil
}

// resolveCertificates reads a listener's certificates. The listener serves if any of them is usable.
func (x *index) resolveCertificates(l *listener) {
	const invalid = string(gatewayv1.ListenerReasonInvalidCertificateRef)
	if l.TLS == nil || len(l.TLS.CertificateRefs) == 0 {
		l.unresolved = problemf(invalid, "an HTTPS listener needs tls.certificateRefs")
		return
	}
	for _, ref := range l.TLS.CertificateRefs {
		pair, p := x.keyPair(referrer{l.ownerKind, l.owner.GetNamespace()}, ref, invalid)
		if p != nil {
			l.unresolved = p
			continue
		}
		l.certificates = append(l.certificates, pair)
	}
}

// clientAuth is how a port treats client certificates.
type clientAuth struct {
	mode string
	ca   file
}

// resolveClientAuth reads the CAs of a listener's port. Without a usable one, the listener is closed.
func (x *index) resolveClientAuth(g *gateway, l *listener) {
	validation := g.validationOn(l.Port)
	if validation == nil {
		return
	}
	roots, p := x.roots(referrer{kindGateway, g.Namespace}, validation.CACertificateRefs, string(gatewayv1.ListenerReasonInvalidCACertificateKind))
	l.unresolved = cmp.Or(l.unresolved, p)
	if roots == nil {
		l.refusal = cmp.Or(l.refusal, problemf(gatewayv1.ListenerReasonNoValidCACertificate, "no CA for client certificates is usable"))
		return
	}
	l.clientAuth = &clientAuth{mode: "require", ca: newFile(roots, ".crt")}
	if validation.Mode == gatewayv1.AllowInsecureFallback {
		l.clientAuth.mode = "unverified"
	}
}

func (x *index) firstClientRoots(g *gateway) *file {
	if g.Spec.TLS == nil || g.Spec.TLS.Frontend == nil {
		return nil
	}
	frontend := g.Spec.TLS.Frontend
	for _, port := range append([]gatewayv1.TLSPortConfig{{TLS: frontend.Default}}, frontend.PerPort...) {
		refs := ptr.Deref(port.TLS.Validation, gatewayv1.FrontendTLSValidation{}).CACertificateRefs
		if roots, _ := x.roots(referrer{kindGateway, g.Namespace}, refs, ""); roots != nil {
			return new(newFile(roots, ".crt"))
		}
	}
	return nil
}

func (g *gateway) validationOn(port int32) *gatewayv1.FrontendTLSValidation {
	if g.Spec.TLS == nil || g.Spec.TLS.Frontend == nil {
		return nil
	}
	frontend := g.Spec.TLS.Frontend
	if i := slices.IndexFunc(frontend.PerPort, func(c gatewayv1.TLSPortConfig) bool { return c.Port == port }); i >= 0 {
		return frontend.PerPort[i].TLS.Validation
	}
	return frontend.Default.Validation
}

func (g *gateway) admitsUnverifiedClients() bool {
	return slices.ContainsFunc(g.listeners, func(l *listener) bool {
		validation := g.validationOn(l.Port)
		return l.isHTTPS() && validation != nil && validation.Mode == gatewayv1.AllowInsecureFallback
	})
}

// roots returns the usable CA certificates of refs, and the first problem with the others. invalidKind is the reason for an
// unknown kind, which the Gateway API names differently for listeners and for backends.
func (x *index) roots(from referrer, refs []gatewayv1.ObjectReference, invalidKind string) (pem []byte, first *problem) {
	for _, ref := range refs {
		content, p := x.rootsAt(from, ref, invalidKind)
		first = cmp.Or(first, p)
		if p == nil {
			pem = append(pem, content...)
		}
	}
	return pem, first
}

func (x *index) rootsAt(from referrer, ref gatewayv1.ObjectReference, invalidKind string) ([]byte, *problem) {
	const invalid = gatewayv1.ListenerReasonInvalidCACertificateRef
	if ref.Group != corev1.GroupName || ref.Kind != kindConfigMap && ref.Kind != kindSecret {
		return nil, problemf(invalidKind, `the reference has the group %q and the kind %q: use "" and ConfigMap or Secret`, ref.Group, ref.Kind)
	}
	key := referenced(from.namespace, ref.Namespace, ref.Name)
	if p := x.checkGrant(from, string(ref.Kind), key); p != nil {
		return nil, p
	}
	var content []byte
	switch {
	case ref.Kind == kindConfigMap && x.configMaps[key] != nil:
		content = []byte(x.configMaps[key].Data[CAKey])
	case ref.Kind == kindSecret && x.secrets[key] != nil:
		content = x.secrets[key].Data[CAKey]
	default:
		return nil, problemf(invalid, "the %s %s does not exist", ref.Kind, key)
	}
	certificates, err := pemfile.Certificates(pemfile.File{Name: CAKey, Data: content})
	if err != nil {
		return nil, problemf(invalid, "%s %s: %v", ref.Kind, key, err)
	}
	// Files in different encodings could not be joined as they are.
	return certificates.PEM(), nil
}

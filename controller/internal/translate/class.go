package translate

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/gateway-api/pkg/features"

	"weir/controller/internal/parameters"
)

// supportedFeatures tells users, and the conformance suite, what weir implements. HTTPRouteCORS is missing although the filter
// works, because weir never grants credentials to every origin, which that feature includes.
var supportedFeatures = []features.FeatureName{
	features.SupportBackendTLSPolicy,
	features.SupportBackendTLSPolicySANValidation,
	features.SupportGRPCRoute,
	features.SupportGRPCRouteNamedRouteRule,
	features.SupportGRPCRouteRequestHeaderModifier,
	features.SupportGateway,
	features.SupportGatewayAddressEmpty,
	features.SupportGatewayBackendClientCertificate,
	features.SupportGatewayFrontendClientCertificateValidation,
	features.SupportGatewayFrontendClientCertificateValidationInsecureFallback,
	features.SupportGatewayHTTPListenerIsolation,
	features.SupportGatewayHTTPSListenerDetectMisdirectedRequests,
	features.SupportGatewayInfrastructure,
	features.SupportGatewayPort8080,
	features.SupportGatewayStaticAddresses,
	features.SupportHTTPRoute,
	features.SupportHTTPRoute303RedirectStatusCode,
	features.SupportHTTPRoute307RedirectStatusCode,
	features.SupportHTTPRoute308RedirectStatusCode,
	features.SupportHTTPRouteBackendProtocolH2C,
	features.SupportHTTPRouteBackendProtocolWebSocket,
	features.SupportHTTPRouteBackendRequestHeaderModification,
	features.SupportHTTPRouteBackendTimeout,
	features.SupportHTTPRouteDestinationPortMatching,
	features.SupportHTTPRouteHostRewrite,
	features.SupportHTTPRouteMethodMatching,
	features.SupportHTTPRouteNamedRouteRule,
	features.SupportHTTPRouteParentRefPort,
	features.SupportHTTPRoutePathRedirect,
	features.SupportHTTPRoutePathRewrite,
	features.SupportHTTPRoutePortRedirect,
	features.SupportHTTPRouteQueryParamMatching,
	features.SupportHTTPRouteRequestMirror,
	features.SupportHTTPRouteRequestMultipleMirrors,
	features.SupportHTTPRouteRequestPercentageMirror,
	features.SupportHTTPRouteRequestTimeout,
	features.SupportHTTPRouteResponseHeaderModification,
	features.SupportHTTPRouteRetryCodes,
	features.SupportHTTPRouteRetryConnectionError,
	features.SupportHTTPRouteSchemeRedirect,
	features.SupportListenerSet,
	features.SupportReferenceGrant,
}

// class is a GatewayClass.
type class struct {
	isOurs   bool
	defaults []*corev1.ConfigMap // It has the class's parameters, if there are any.
	refusal  *problem
}

func (t *translation) readClasses() {
	t.classes = map[string]*class{}
	for _, object := range t.Objects.Classes {
		c := &class{isOurs: string(object.Spec.ControllerName) == t.Controller}
		t.classes[object.Name] = c
		ref := object.Spec.ParametersRef
		if !c.isOurs || ref == nil {
			continue
		}
		source, err := t.index.parametersAt(ref.Group, ref.Kind, referenced("", ref.Namespace, gatewayv1.ObjectName(ref.Name)))
		if err == nil {
			_, err = parameters.Read(source)
		}
		if err != nil {
			c.refusal = problemf(gatewayv1.GatewayClassReasonInvalidParameters, "%v", err)
			continue
		}
		c.defaults = []*corev1.ConfigMap{source}
	}
}

func (x *index) parametersAt(group gatewayv1.Group, kind gatewayv1.Kind, key types.NamespacedName) (*corev1.ConfigMap, error) {
	if group != corev1.GroupName || kind != kindConfigMap {
		return nil, fmt.Errorf(`parametersRef has the group %q and the kind %q: use "" and ConfigMap`, group, kind)
	}
	if x.configMaps[key] == nil {
		return nil, fmt.Errorf("the ConfigMap %s does not exist", key)
	}
	return x.configMaps[key], nil
}

func (t *translation) reportClasses() {
	for _, object := range oldestFirst(t.Objects.Classes) {
		c := t.classes[object.Name]
		if !c.isOurs {
			continue
		}
		before := object.Status.Conditions
		status := gatewayv1.GatewayClassStatus{Conditions: withForeign(t.stamp(object, before, outcome(accepted, c.refusal)), before)}
		for _, name := range slices.Sorted(slices.Values(supportedFeatures)) {
			status.SupportedFeatures = append(status.SupportedFeatures, gatewayv1.SupportedFeature{Name: gatewayv1.FeatureName(name)})
		}
		setStatus(t, object, func(o *gatewayv1.GatewayClass) *gatewayv1.GatewayClassStatus { return &o.Status }, status)
	}
}

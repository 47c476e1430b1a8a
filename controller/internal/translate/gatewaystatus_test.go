package translate

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

func TestListenerKeepsForeignConditions(t *testing.T) {
	c := newCluster(t, weirClass, `
kind: Gateway
metadata: {namespace: shop, name: app}
spec: {gatewayClassName: weir, listeners: [{name: http, port: 80, protocol: HTTP}]}
status:
  listeners: [{name: http, conditions: [{type: example.com/Audited, status: "True"}, {type: Conflicted, status: "True"}]}]`)
	c.store(c.settle())
	conditions := c.objects[1].(*gatewayv1.Gateway).Status.Listeners[0].Conditions
	if !meta.IsStatusConditionTrue(conditions, "example.com/Audited") || meta.IsStatusConditionTrue(conditions, "Conflicted") {
		t.Errorf("the listener has the conditions %v, want example.com/Audited and no Conflicted", conditions)
	}
}

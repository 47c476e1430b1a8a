package translate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"weir/controller/internal/names"
	"weir/controller/internal/policyapi"
	"weir/controller/internal/weirconf"
	"weir/internal/config"
	"weir/internal/net/iprange"
)

// read decodes a Policy's spec, and checks the part of it that is the same on every Gateway.
func (p *policy) read(check func([]byte) config.Faults) (err error) {
	if p.routeKeys, err = decodeValues(p.Spec.RouteKeys); err != nil {
		return err
	}
	if p.poolKeys, err = decodeValues(p.Spec.PoolKeys); err != nil {
		return err
	}
	caps, err := decodeValues(p.Spec.Max)
	if err != nil {
		return err
	}
	convertQuantity(caps)
	convertQuantity(p.routeKeys)
	if err := checkRouteKeys(caps, check); err != nil {
		return fmt.Errorf("max.%w", err)
	}
	p.caps = caps // They apply even if another key is wrong.
	if err := checkRouteKeys(p.routeKeys, check); err != nil {
		return err
	}
	return p.readLimits()
}

// sizeQuantity matches Kubernetes quantities with a unit. It omits m, which is a thousandth there but a mebibyte in nginx.
var sizeQuantity = regexp.MustCompile(`^\d{1,19}(\.\d{1,19})?([KMGTPE]i|[kMGTPE])$`)

// convertQuantity rewrites a body size such as 50Mi in weir's units. It leaves any other value for weir to validate.
func convertQuantity(keys values) {
	text := keys.text("body")
	if !sizeQuantity.MatchString(text) {
		return
	}
	if size, err := resource.ParseQuantity(text); err == nil && size.CmpInt64(math.MaxInt64) < 0 {
		keys["body"] = config.Size(size.Value()).String()
	}
}

// maxValueLength bounds a size or a duration, which the CRD cannot do.
const maxValueLength = 64

// checkRouteKeys validates a Policy's own keys as an entry of route_settings.
func checkRouteKeys(keys values, check func([]byte) config.Faults) error {
	if len(keys) == 0 {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(keys)) {
		if text, _ := keys[path].(string); len(text) > maxValueLength {
			return fmt.Errorf("%s is longer than %d characters", path, maxValueLength)
		}
	}
	// weir would also accept the name of a file here.
	for _, key := range []string{"allow", "deny"} {
		list, _ := keys[key].([]any)
		for i, item := range list {
			if _, err := iprange.Parse(fmt.Sprint(item)); err != nil {
				return fmt.Errorf("%s[%d]: %w", key, i, err)
			}
		}
	}
	alone := weirconf.Document{
		Base:      map[string]any{"route_settings": map[string]json.RawMessage{spare: weirconf.Literal(keys.nested())}},
		Listeners: []weirconf.Listener{spareListener},
		Pools:     []weirconf.Pool{demoPool(spare)},
		Routes:    []weirconf.Route{spareRoute(spare, spare)},
	}
	if faults := check(alone.Text()); len(faults) > 0 {
		return errors.New(strings.TrimPrefix(withoutItem(faults[0]), "route_settings."+spare+"."))
	}
	return nil
}

// failsClosed reports whether the Policy may protect something. If any other Policy is invalid, requests go on without it.
func (p *policy) failsClosed() bool {
	s := &p.Spec
	mayControlAccess := s.Allow != nil || s.Deny != nil || s.Use != nil
	return mayControlAccess || s.Limits != nil || s.Connections != nil
}

// settingName returns the name of the Policy's own keys in route_settings.
func (p *policy) settingName() string { return names.InWeir("Policy", p.Namespace, p.Name) }

func (p *policy) readLimits() error {
	for i, text := range p.Spec.Limits {
		limit, err := decodeMapping(text)
		if err != nil {
			return fmt.Errorf("limits[%d]: %w", i, err)
		}
		for _, key := range policyapi.OwnerKeys {
			if _, isSet := limit[key]; isSet {
				return fmt.Errorf("limits[%d].%s cannot be set in a Policy: remove it", i, key)
			}
		}
		limit["name"] = p.limitName(limit["name"])
		// A child inherits its parent's scope.
		if parent, isChild := limit["parent"]; isChild {
			limit["parent"] = p.limitName(parent)
		} else if limit["scope"] == nil {
			limit["scope"] = "cluster"
		}
		p.limits = append(p.limits, limit)
	}
	return nil
}

// limitName returns weir's name for one of the Policy's limits. No other Policy's limit can have it.
func (p *policy) limitName(name any) string {
	return names.InWeir(p.Namespace, p.Name, fmt.Sprint(name))
}

func decodeMapping(text json.RawMessage) (map[string]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var values map[string]any
	err := decoder.Decode(&values)
	if values == nil {
		values = map[string]any{}
	}
	return values, err
}

func decodeValues(part any) (values, error) {
	text, err := json.Marshal(part)
	if err != nil {
		return nil, err
	}
	mapping, err := decodeMapping(text)
	return flatten(mapping), err
}

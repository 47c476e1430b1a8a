package expr

import (
	"net/netip"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"weir/internal/net/iprange"
)

// cidrLibrary declares cidr(address, range), and cidr(range).containsIP(address) as Kubernetes spells it.
func cidrLibrary() cel.EnvOption {
	return func(e *cel.Env) (*cel.Env, error) {
		e, err := cel.Function("cidr",
			cel.Overload("cidr_string_string", []*cel.Type{cel.StringType, cel.StringType}, cel.BoolType, cel.BinaryBinding(inRange)),
			cel.Overload("cidr_string", []*cel.Type{cel.StringType}, rangeType, cel.UnaryBinding(func(text ref.Val) ref.Val {
				return rangeValue{text}
			})),
		)(e)
		if err != nil {
			return nil, err
		}
		contains := func(r, address ref.Val) ref.Val { return inRange(address, r.(rangeValue).Val) }
		return cel.Function("containsIP",
			cel.MemberOverload("cidr_contains_string", []*cel.Type{rangeType, cel.StringType}, cel.BoolType, cel.BinaryBinding(contains)),
		)(e)
	}
}

var rangeType = cel.OpaqueType("cidr")

// rangeValue is a range, as its text.
type rangeValue struct{ ref.Val }

// Type implements ref.Val.
func (rangeValue) Type() ref.Type { return rangeType }

// inRange reports whether an address, or all of a network, is in a range. Text that is neither is in no range.
func inRange(address, text ref.Val) ref.Val {
	r, err := iprange.Parse(string(text.(types.String)))
	if err != nil {
		return types.WrapErr(err)
	}
	value := string(address.(types.String))
	if a, err := netip.ParseAddr(value); err == nil {
		return types.Bool(r.Contains(a.Unmap().WithZone("")))
	}
	network, err := iprange.Parse(value)
	return types.Bool(err == nil && network.Bits() >= r.Bits() && r.Contains(network.Addr()))
}

// cidrFault refuses a literal that is no range.
func cidrFault(arg ast.Expr) (fault, bool) {
	if arg.Kind() != ast.LiteralKind {
		return fault{}, false
	}
	text, _ := arg.AsLiteral().Value().(string)
	if _, err := iprange.Parse(text); err != nil {
		return fault{arg.ID(), err.Error()}, true
	}
	return fault{}, false
}

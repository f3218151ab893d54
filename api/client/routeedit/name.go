package routeedit

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// ParseTarget returns the target with a name: ORG, ORG/NODE, node:NODE or local.
func ParseTarget(name string) (target client.RouteTarget, err error) {
	stack, isNode := strings.CutPrefix(name, "node:")
	owner, owned, qualified := strings.Cut(stack, "/")
	lacksNode := qualified && owned == ""

	switch {
	case owner == "" || lacksNode:
		return target, errors.New("must be ORG, ORG/NODE, node:NODE or local")
	case qualified:
		target.Organization = owner
		target.StackID = owned
	case isNode:
		target.StackID = stack
	case name == "local":
		target.Local = true
	default:
		target.Organization = name
	}
	return target, nil
}

// Name returns a target's name as ParseTarget reads it.
func Name(target client.RouteTarget) string {
	switch {
	case target.Local:
		return "local"
	case target.Organization == "":
		return "node:" + target.StackID
	case target.StackID == "":
		return target.Organization
	}
	return target.Organization + "/" + target.StackID
}

// Index returns the position of the first target that wanted names, or -1.
func Index(targets []client.RouteTarget, wanted client.RouteTarget) int {
	return slices.IndexFunc(targets, func(t client.RouteTarget) bool { return names(wanted, t) })
}

// names reports whether wanted is a name for a target. The own organisation's name stands for all
// sellers in this cluster.
func names(wanted, target client.RouteTarget) bool {
	samePlace := wanted.Local == target.Local && Name(wanted) == Name(target)
	sameSeller := wanted.SellerTenantID == "" || wanted.SellerTenantID == target.SellerTenantID
	return samePlace && sameSeller
}

func hasOffer(target client.RouteTarget) bool { return target.Terms != nil }

// RulesetOf returns the ruleset that applies to one of a route's targets, or "" for none.
func RulesetOf(route *client.Route, target client.RouteTarget) string {
	return *cmp.Or(target.Redact, &route.Redact)
}

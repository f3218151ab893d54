package runs

import (
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// weightFlags parses the values of --weight.
func weightFlags(values []string) (weighted []client.RouteTarget, err error) {
	for _, text := range values {
		target, err := targetFlag("--weight", text)
		if err != nil {
			return nil, err
		}
		if target.Weight == nil {
			return nil, cli.UsageError("invalid --weight %q: must be TARGET=WEIGHT", text)
		}

		weighted = append(weighted, target)
	}
	return weighted, nil
}

// setWeights gives targets of a stored route new weights.
func setWeights(route *client.Route, weighted []client.RouteTarget) error {
	for _, w := range weighted {
		i := slices.IndexFunc(route.Targets, func(t client.RouteTarget) bool {
			return t.Local == w.Local && t.Organization == w.Organization && t.StackID == w.StackID
		})
		if i < 0 {
			w.Weight = nil
			return cli.UsageError("invalid --weight: %s must be one of the targets of %s: %s",
				targets([]client.RouteTarget{w}), route.ID, targets(route.Targets))
		}

		route.Targets[i].Weight = w.Weight
	}
	return nil
}

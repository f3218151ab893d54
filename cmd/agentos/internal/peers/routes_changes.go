package peers

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/routeedit"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// setting is one line about a route.
type setting struct{ name, value string }

// changeRows shows the settings in which two editions of a route differ, and all those of a new target.
func changeRows(t *cli.Table, before, after *client.Route) {
	t.Row("route", after.ID)

	former := routeSettings(before)
	changed := false

	for _, now := range routeSettings(after) {
		i := slices.IndexFunc(former, func(s setting) bool { return s.name == now.name })

		switch {
		case i < 0:
			t.Row(now.name, now.value)
		case former[i].value != now.value:
			t.Row(now.name, now.value+" (was "+former[i].value+")")
		default:
			continue
		}
		changed = true
	}

	if !changed {
		t.Row("changed", "nothing")
	}
}

func routeSettings(route *client.Route) []setting {
	slowAfter := "no limit"
	if ms := route.SlowAfterMS; ms != nil && *ms > 0 {
		slowAfter = (time.Duration(*ms) * time.Millisecond).String()
	}

	list := []setting{
		{"matches", cli.FormatMatch(route.Match)},
		{"targets", weightedTargets(route.Targets)},
		{"ruleset", cmp.Or(route.Redact, "none")},
	}
	for _, target := range route.Targets {
		list = append(list, targetSettings(route, target)...)
	}

	return append(list,
		setting{"require receipts", cli.YesNo(route.RequireReceipts, "")},
		setting{"no client tools", cli.YesNo(route.NoClientTools, "")},
		setting{"restore values", cli.YesNo(route.RestoreValues, "")},
		setting{"adopt timeout", cli.YesNo(route.AdoptTimeout, "")},
		setting{"max hold", waitLimit(route.MaxHoldMS)},
		setting{"lost after", waitLimit(route.LostAfterMS)},
		setting{"on lost", onLost(route.OnLost)},
		setting{"on failure", onFailure(cmp.Or(route.OnFailure, "none"))},
		setting{"slow after", slowAfter},
		setting{"sticky", cmp.Or(route.Sticky, "principal")},
	)
}

func targetSettings(route *client.Route, target client.RouteTarget) []setting {
	if target.Local {
		return nil
	}

	name := routeedit.Name(target)
	if target.SellerTenantID != "" {
		name = target.SellerTenantID
	}

	list := []setting{
		{"ruleset for " + name, cmp.Or(routeedit.RulesetOf(route, target), "none")},
		{"max class for " + name, maxClass(target)},
	}
	if target.Terms != nil {
		list = append(list, setting{"accepted price of " + name, cli.FormatPrice(*target.Terms)})
	}
	return list
}

// weightedTargets lists targets as --to takes them.
func weightedTargets(list []client.RouteTarget) string {
	parts := make([]string, len(list))
	for i, target := range list {
		parts[i] = routeedit.Name(target) + "=" + strconv.Itoa(*cmp.Or(target.Weight, new(1)))
	}
	return strings.Join(parts, ", ")
}

package models

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The groups of a usage report that aren't stored, but follow from the principal and the model.
const (
	byOrganization = "organization" // whose runs they were
	byExecutor     = "executor"     // the organisation that executed them
)

// withExecutor adds the executor to the groups of a report by organisation, so that what was bought
// is never summed up with what was spent here.
func withExecutor(groupBy []string) []string {
	if i := slices.Index(groupBy, byOrganization); i >= 0 && !slices.Contains(groupBy, byExecutor) {
		return slices.Insert(groupBy, i+1, byExecutor)
	}
	return groupBy
}

// usageRows is quota.UsageRows with the groups by organisation.
func (h Handler) usageRows(
	r storage.Reader, tenantID string, from, to time.Time, window string, groupBy []string,
) ([]quota.UsageRow, error) {
	isDerived := func(g string) bool { return g == byOrganization || g == byExecutor }
	stored := slices.DeleteFunc(slices.Clone(groupBy), isDerived)
	if len(stored) == len(groupBy) {
		return quota.UsageRows(r, tenantID, from, to, window, groupBy)
	}
	rows, err := quota.UsageRows(r, tenantID, from, to, window, append(stored, "principal", "model", "operation"))
	if err != nil {
		return nil, err
	}
	peerings, err := registry.ListPeerings(r)
	if err != nil {
		return nil, err
	}
	partners := make(map[string]string, len(peerings))
	for i := range peerings {
		partners[peerings[i].TrustDomain] = peerings[i].Organization
	}
	own := h.services.Organization
	for _, row := range rows {
		row.Group[byOrganization], row.Group[byExecutor] = own, own
		if partner := registry.OrganizationOf(row.Group["principal"], partners); partner != "" {
			row.Group[byOrganization] = partner
		}
		seller, ok := strings.CutPrefix(row.Group["model"], "peer/")
		if ok && row.Group["operation"] == quota.BoughtRun {
			row.Group[byExecutor] = seller
		}
	}
	return regroup(rows, groupBy), nil
}

// regroup sums up the rows that agree in the given groups, and sorts the sums by the same groups.
func regroup(rows []quota.UsageRow, groupBy []string) []quota.UsageRow {
	sums := make(map[string]quota.UsageRow)
	for _, row := range rows {
		key, group := "", make(map[string]string, len(groupBy))
		for _, name := range groupBy {
			key, group[name] = key+row.Group[name]+"\x00", row.Group[name]
		}
		sum := sums[key]
		sums[key] = quota.UsageRow{
			Group: group, Requests: sum.Requests + row.Requests, Estimated: sum.Estimated || row.Estimated,
			InputTokens: sum.InputTokens + row.InputTokens, OutputTokens: sum.OutputTokens + row.OutputTokens,
			CostNUSD: sum.CostNUSD + row.CostNUSD,
		}
	}
	out := make([]quota.UsageRow, 0, len(sums))
	for _, key := range slices.Sorted(maps.Keys(sums)) {
		out = append(out, sums[key])
	}
	return out
}

package quota

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// UsageRow is one row of a usage report.
type UsageRow struct {
	Group        map[string]string
	Requests     int64
	InputTokens  int64
	OutputTokens int64
	CostNUSD     int64
	Estimated    bool // some of it was estimated
}

// MarshalJSON implements json.Marshaler, in the format of the API contract.
func (r UsageRow) MarshalJSON() ([]byte, error) {
	group := r.Group
	if group == nil {
		group = map[string]string{}
	}
	return json.Marshal(struct {
		Group        map[string]string `json:"group"`
		Requests     int64             `json:"requests"`
		InputTokens  int64             `json:"input_tokens"`
		OutputTokens int64             `json:"output_tokens"`
		TotalTokens  int64             `json:"total_tokens"`
		CostUSD      float64           `json:"cost_usd"`
		Estimated    bool              `json:"estimated"`
	}{group, r.Requests, r.InputTokens, r.OutputTokens, add(r.InputTokens, r.OutputTokens), USD(r.CostNUSD), r.Estimated})
}

// GroupNames are the fields by which a usage report can be grouped. "window" is the day or month.
var GroupNames = [...]string{"window", "principal", "agent", "model", "operation"}

// maxReport limits the number of days that one report may span.
const maxReport = 400

// UsageRows sums up the tenant's usage from the window that contains from to the one that contains to, both inclusive. Usage is
// recorded by day, so window must be day or month. groupBy lists the fields (see GroupNames) to group by; the rows are sorted by
// them.
func UsageRows(r storage.Reader, tenantID string, from, to time.Time, window string, groupBy []string) ([]UsageRow, error) {
	if window != "day" && window != "month" {
		return nil, fault.Invalid("window", "window must be day or month.")
	}
	for _, name := range groupBy {
		if !slices.Contains(GroupNames[:], name) {
			return nil, fault.Invalid("group_by",
				"group_by must contain only window, principal, agent, model, operation, organization or executor.")
		}
	}
	first, end := windowAt(window, from).start, windowAt(window, to).end
	if end.Before(first) {
		return nil, fault.Invalid("from", "The start time (\"from\") must not be later than the end time (\"to\").")
	}
	if end.Sub(first) > maxReport*24*time.Hour {
		return nil, fault.Invalid("from", "A usage report must span at most %d days; request a shorter period.", maxReport)
	}
	prefix := len(tenancy.TenantKey(tenantID, "usage", "day", ""))
	sums := make(map[string]*UsageRow)
	var failed error
	err := r.Scan(rows(tenantID, first, end), func(key string, value []byte) bool {
		parts := strings.Split(key[prefix:], "/")
		if len(parts) != len(GroupNames) {
			failed = fmt.Errorf("quota: invalid usage record key %s", key)
			return false
		}
		t, err := parseTally(value)
		if err != nil {
			failed = err
			return false
		}
		addRow(sums, groupOf(parts, window, groupBy), groupBy, t)
		return true
	})
	if err == nil {
		err = failed
	}
	if err != nil {
		return nil, err
	}
	return sorted(sums), nil
}

// DeclareKinds declares the keys of this package, which has no commands of its own.
func DeclareKinds(reg *storage.Registry) {
	const t = "tenant/{tenant}/"
	tenancy.DeclareExported(reg, "usage", t+"usage/day/{day}/{principal}/{agent}/{model}/{operation}", exportRow)
	tenancy.DeclareExported(reg, "sale", t+salesPattern, exportSale)
	tenancy.Platform.Declare(reg, totalKeys+"{day}", purchaseKeys+"{day}/{seller}", summedKey)
	tenancy.Derived.Declare(reg, t+"budget/{window}/{label}", t+"reservation/{id}",
		t+"quota/runs", t+"quota/waiting", t+"quota/tools", t+"quota/models", t+"quota/files", t+"quota/responses",
		t+"quota/grant-budget/{peering}/{origin tenant}")
}

func exportRow(e tenancy.Entry) (any, error) {
	t, err := parseTally(e.Value)
	sums := make(map[string]*UsageRow, 1)
	addRow(sums, groupOf(e.Parts, "day", GroupNames[:]), GroupNames[:], t)
	return sorted(sums)[0], err
}

// groupOf returns the values of the groupBy fields, in that order.
func groupOf(parts []string, window string, groupBy []string) []string {
	values := make([]string, len(groupBy))
	for i, name := range groupBy {
		n := slices.Index(GroupNames[:], name)
		values[i] = nameOf(parts[n])
		if n == 0 && window == "month" {
			values[i] = values[i][:len("2006-01")]
		}
	}
	return values
}

func addRow(sums map[string]*UsageRow, values, groupBy []string, t tally) {
	key := strings.Join(values, "\x00")
	row := sums[key]
	if row == nil {
		row = &UsageRow{Group: make(map[string]string, len(values))}
		for i, v := range values {
			row.Group[groupBy[i]] = v
		}
		sums[key] = row
	}
	row.Requests = add(row.Requests, t.requests)
	row.InputTokens = add(row.InputTokens, t.input)
	row.OutputTokens = add(row.OutputTokens, t.output)
	row.CostNUSD = add(row.CostNUSD, t.cost)
	row.Estimated = row.Estimated || t.estimated > 0
}

func sorted(sums map[string]*UsageRow) []UsageRow {
	keys := slices.Sorted(maps.Keys(sums))
	rows := make([]UsageRow, 0, len(keys))
	for _, key := range keys {
		rows = append(rows, *sums[key])
	}
	return rows
}

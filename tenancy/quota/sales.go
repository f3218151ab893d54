package quota

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The sales records have one row per day, partner and agent. They count against no budget.
const salesPattern = "usage/sold/{day}/{organization}/{partner tenant}/{agent}"

// Sale is what a partner's tenant was charged for priced runs of one agent.
type Sale struct {
	Window          string // the day or month; "" if the report isn't by window
	Organization    string
	PartnerTenantID string
	AgentID         string
	Runs            int64
	ChargedNUSD     int64
}

// MarshalJSON implements json.Marshaler, in the format of the API contract.
func (s Sale) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Window          string  `json:"window,omitempty"`
		Organization    string  `json:"organization"`
		PartnerTenantID string  `json:"partner_tenant_id"`
		AgentID         string  `json:"agent_id"`
		Runs            int64   `json:"runs"`
		ChargedUSD      float64 `json:"charged_usd"`
	}{s.Window, s.Organization, s.PartnerTenantID, s.AgentID, s.Runs, USD(s.ChargedNUSD)})
}

func salesPrefix(tenantID string) string { return tenancy.TenantKey(tenantID, "usage", "sold", "") }

func (s *Sale) key(tenantID string, at time.Time) string {
	key := at.UTC().AppendFormat([]byte(salesPrefix(tenantID)), day)
	for _, name := range [...]string{s.Organization, s.PartnerTenantID, s.AgentID} {
		key = appendName(append(key, '/'), name)
	}
	return string(key)
}

// BookSale adds s to the tenant's sales of the day that contains at.
func BookSale(tx storage.Tx, tenantID string, at time.Time, s Sale) error {
	var runs, charged int64
	key := s.key(tenantID, at)
	if _, err := readNumbers(tx, key, &runs, &charged); err != nil {
		return err
	}
	AddTotal(tx, at, 0, s.ChargedNUSD)
	writeNumbers(tx, key, add(runs, s.Runs), add(charged, s.ChargedNUSD))
	return nil
}

// UnbookSale undoes BookSale. It does nothing if the records are gone.
func UnbookSale(tx storage.Tx, tenantID string, at time.Time, s Sale) error {
	var runs, charged int64
	key := s.key(tenantID, at)
	if found, err := readNumbers(tx, key, &runs, &charged); !found || err != nil {
		return err
	}
	AddTotal(tx, at, 0, -s.ChargedNUSD)
	if runs <= s.Runs {
		tx.Delete(key)
	} else {
		writeNumbers(tx, key, runs-s.Runs, max(charged-s.ChargedNUSD, 0))
	}
	return nil
}

func parseSale(parts []string, value []byte) (Sale, error) {
	if len(parts) != 4 {
		return Sale{}, fmt.Errorf("quota: invalid sales record key %q", parts)
	}
	s := Sale{Window: parts[0], Organization: nameOf(parts[1]), PartnerTenantID: nameOf(parts[2]), AgentID: nameOf(parts[3])}
	err := parseNumbers(value, &s.Runs, &s.ChargedNUSD)
	return s, err
}

func exportSale(e tenancy.Entry) (any, error) { return parseSale(e.Parts, e.Value) }

// Sales sums up the tenant's sales over the windows of a report that UsageRows has accepted, by
// partner and agent, and also by window if byWindow is set.
func Sales(r storage.Reader, tenantID string, from, to time.Time, window string, byWindow bool) ([]Sale, error) {
	prefix := salesPrefix(tenantID)
	days := storage.Range{From: prefix + windowAt(window, from).start.Format(day), To: prefix + windowAt(window, to).end.Format(day)}
	sums := make(map[string]Sale)
	var failed error
	err := r.Scan(days, func(key string, value []byte) bool {
		var s Sale
		if s, failed = parseSale(strings.Split(strings.Clone(key[len(prefix):]), "/"), value); failed != nil {
			return false
		}
		if !byWindow {
			s.Window = ""
		} else if window == "month" {
			s.Window = s.Window[:len("2006-01")]
		}
		group := strings.Join([]string{s.Window, s.Organization, s.PartnerTenantID, s.AgentID}, "\x00")
		s.Runs, s.ChargedNUSD = add(s.Runs, sums[group].Runs), add(s.ChargedNUSD, sums[group].ChargedNUSD)
		sums[group] = s
		return true
	})
	if err == nil {
		err = failed
	}
	sales := make([]Sale, 0, len(sums))
	for _, group := range slices.Sorted(maps.Keys(sums)) {
		sales = append(sales, sums[group])
	}
	return sales, err
}

// AddTrade adds what a tenant has sold and bought in the month of now to the sums by organisation, in
// nano-dollars.
func AddTrade(r storage.Reader, tenantID string, now time.Time, sold, bought map[string]int64) error {
	sales, err := Sales(r, tenantID, now, now, "month", false)
	for _, s := range sales {
		sold[s.Organization] = add(sold[s.Organization], s.ChargedNUSD)
	}
	month := windowAt("month", now)
	return cmp.Or(err, r.Scan(rows(tenantID, month.start, month.end), func(key string, value []byte) bool {
		if key, ok := strings.CutSuffix(key, "/"+BoughtRun); ok {
			seller := strings.Clone(strings.TrimPrefix(nameOf(path.Base(key)), PeerModels))
			t, _ := parseTally(value) // usage reports name a damaged row
			bought[seller] = add(bought[seller], t.cost)
		}
		return true
	}))
}

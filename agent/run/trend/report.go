package trend

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// maxGroups is how many agents, and how many buyers, a report lists.
const maxGroups = 20

// Query selects a report.
type Query struct {
	// TenantID is "" for the cluster, whose report has no agents and buyers.
	TenantID string
	// Days is the number of UTC days up to that of Now, from 1 to MaxDays. One day is reported by hour.
	Days int
	Now  time.Time
	// AgentID and Buyer are filters.
	AgentID, Buyer string
	// Money adds cost and revenue. For a tenant, it needs Buyers.
	Money  bool
	Buyers Buyers
	// Organization is this cluster's. What tenants buy from it isn't owed to a peer.
	Organization string
}

// Buyers names the buyers in usage records, as run.Origin.Buyer does.
type Buyers interface {
	// OfPrincipal returns "" for a principal of the tenant. known has some buyers by trust domain.
	OfPrincipal(principalID string, known map[string]string) string
	OfSale(quota.Sale) string
}

// Report is the answer to a Query.
type Report struct {
	Window string `json:"window"`
	Total  *Sum   `json:"total"`
	Series []*Sum `json:"series"`
	Agents []*Sum `json:"agents"`
	Buyers []*Sum `json:"buyers"`
	// OwedUSD is the price of the runs that were bought from peers. It needs Money, and no filter.
	OwedUSD *float64 `json:"owed_usd,omitempty"`
}

// Sum has the figures of a period, an agent or a buyer.
type Sum struct {
	Start      time.Time `json:"start,omitzero"`
	ID         string    `json:"id,omitempty"`
	Completed  int64     `json:"completed"`
	Failed     int64     `json:"failed"`
	Canceled   int64     `json:"canceled"`
	P50MS      int64     `json:"p50_ms"`
	P95MS      int64     `json:"p95_ms"`
	CostUSD    float64   `json:"cost_usd,omitempty"`
	RevenueUSD float64   `json:"revenue_usd,omitempty"`

	cost, revenue int64 // in nano-dollars
	latencies     [buckets]int64
}

func (s *Sum) addRow(r *row) {
	s.Failed, s.Canceled = s.Failed+r.failed, s.Canceled+r.canceled
	for bucket, n := range &r.completed {
		s.Completed, s.latencies[bucket] = s.Completed+n, s.latencies[bucket]+n
	}
}

// percentile returns the middle of the bucket with the nearest rank, in milliseconds.
func (s *Sum) percentile(percent int64) int64 {
	rank := (s.Completed*percent + 99) / 100
	for bucket, n := range &s.latencies {
		if rank -= n; n > 0 && rank <= 0 {
			return int64(math.Round(math.Exp2(float64(bucket) / bucketsPerDoubling)))
		}
	}
	return 0
}

// builder sums up records.
type builder struct {
	Query
	total                  *Sum
	series, agents, buyers map[string]*Sum
	domains                map[string]string
}

// add applies a change to every sum that a record belongs to.
func (b *builder) add(start, agentID, buyer string, change func(*Sum)) {
	if b.AgentID != "" && b.AgentID != agentID || b.Buyer != "" && b.Buyer != buyer {
		return
	}
	change(b.total)
	if s := b.series[start]; s != nil { // money has no hour
		change(s)
	}
	if b.TenantID != "" {
		change(group(b.agents, agentID))
		change(group(b.buyers, buyer))
	}
}

func group(groups map[string]*Sum, name string) *Sum {
	if groups[name] == nil {
		groups[name] = &Sum{ID: name}
	}
	return groups[name]
}

// Read returns a report.
func Read(r storage.Reader, q Query) (*Report, error) {
	w, end := daily, q.Now.UTC().Truncate(day).Add(day)
	if q.Days == 1 {
		w = hourly
	}
	out := &Report{Window: w.name, Total: &Sum{Start: end.AddDate(0, 0, -q.Days)}}
	b := builder{q, out.Total, map[string]*Sum{}, map[string]*Sum{}, map[string]*Sum{}, map[string]string{}}
	for t := b.total.Start; t.Before(end); t = t.Add(w.length) {
		s := &Sum{Start: t}
		out.Series, b.series[t.Format(w.layout)] = append(out.Series, s), s
	}
	prefix := w.prefix(q.TenantID)
	rows := storage.Range{From: prefix + b.total.Start.Format(w.layout), To: prefix + end.Format(w.layout)}
	err := r.Scan(rows, func(key string, value []byte) bool {
		start, rest, _ := strings.Cut(strings.Clone(key[len(prefix):]), "/")
		agentID, buyer, _ := strings.Cut(rest, "/")
		one := decodeRow(value)
		if one.domain != "" {
			b.domains[one.domain] = buyer
		}
		b.add(start, agentID, buyer, func(s *Sum) { s.addRow(&one) })
		return true
	})
	if err == nil && q.Money {
		err = b.addMoney(r)
	}
	if err == nil && q.Money && q.AgentID+q.Buyer == "" {
		out.OwedUSD, err = b.owed(r)
	}
	out.Agents, out.Buyers = largest(b.agents), largest(b.buyers)
	for _, s := range slices.Concat(out.Series, out.Agents, out.Buyers, []*Sum{out.Total}) {
		s.P50MS, s.P95MS, s.CostUSD, s.RevenueUSD = s.percentile(50), s.percentile(95), quota.USD(s.cost), quota.USD(s.revenue)
	}
	return out, err
}

func (b *builder) addMoney(r storage.Reader) error {
	if b.TenantID == "" {
		return quota.EachTotal(r, b.total.Start, b.Now, func(day string, cost, revenue int64) {
			b.add(day, "", "", func(s *Sum) { s.cost, s.revenue = s.cost+cost, s.revenue+revenue })
		})
	}
	usage, err := quota.UsageRows(r, b.TenantID, b.total.Start, b.Now, "day", []string{"window", "agent", "principal"})
	if err != nil {
		return err
	}
	for _, u := range usage {
		if u.CostNUSD > 0 {
			buyer := b.Buyers.OfPrincipal(u.Group["principal"], b.domains)
			b.add(u.Group["window"], u.Group["agent"], buyer, func(s *Sum) { s.cost += u.CostNUSD })
		}
	}
	sales, err := quota.Sales(r, b.TenantID, b.total.Start, b.Now, "day", true)
	for _, sale := range sales {
		b.add(sale.Window, sale.AgentID, b.Buyers.OfSale(sale), func(s *Sum) { s.revenue += sale.ChargedNUSD })
	}
	return err
}

// owed sums the purchases of the tenant, or of all tenants, from other organisations.
func (b *builder) owed(r storage.Reader) (_ *float64, err error) {
	var sum int64
	if b.TenantID == "" {
		sum, err = quota.OwedByAll(r, b.Organization, b.total.Start, b.Now)
	} else {
		sum, err = quota.Owed(r, b.TenantID, b.Organization, b.total.Start, b.Now)
	}
	return new(quota.USD(sum)), err
}

// largest returns the groups with the most revenue, then runs, then cost.
func largest(groups map[string]*Sum) []*Sum {
	all := slices.AppendSeq([]*Sum{}, maps.Values(groups))
	slices.SortFunc(all, func(a, b *Sum) int {
		return cmp.Or(cmp.Compare(b.revenue, a.revenue), cmp.Compare(b.Completed+b.Failed, a.Completed+a.Failed),
			cmp.Compare(b.cost, a.cost), cmp.Compare(a.ID, b.ID))
	})
	return all[:min(len(all), maxGroups)]
}

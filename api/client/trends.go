package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Trends are the figures of ended runs over time, and for the largest agents and buyers.
type Trends struct {
	Window string     `json:"window"` // of Series: hour or day
	Total  TrendSum   `json:"total"`
	Series []TrendSum `json:"series"`
	Agents []TrendSum `json:"agents"`
	Buyers []TrendSum `json:"buyers"`
	// OwedUSD is the price of the runs that were bought from peers; nil without money, or with a filter.
	OwedUSD *float64 `json:"owed_usd,omitempty"`
}

// TrendSum has the figures of a period, which has a Start, or of an agent or a buyer.
type TrendSum struct {
	Start time.Time `json:"start,omitzero"`
	// ID is "" for model calls without an agent, and for the tenant's own use.
	ID        string `json:"id,omitempty"`
	Completed int64  `json:"completed"`
	Failed    int64  `json:"failed"`
	Canceled  int64  `json:"canceled"`
	P50MS     int64  `json:"p50_ms"`
	P95MS     int64  `json:"p95_ms"`
	// CostUSD and RevenueUSD need the scope tenants:admin. Hours have neither.
	CostUSD    float64 `json:"cost_usd,omitempty"`
	RevenueUSD float64 `json:"revenue_usd,omitempty"`
}

// Ended returns the number of runs.
func (s TrendSum) Ended() int64 { return s.Completed + s.Failed + s.Canceled }

// TrendQuery selects trends. The zero value means all runs of 7 days.
type TrendQuery struct {
	Days           int // UTC days up to today, at most 31
	AgentID, Buyer string
}

func daysQuery(days int) url.Values { return url.Values{"days": {strconv.Itoa(cmp.Or(days, 7))}} }

// RunTrends returns the tenant's trends.
func (c *Client) RunTrends(ctx context.Context, t TrendQuery) (*Trends, error) {
	q := daysQuery(t.Days)
	set(q, "agent_id", t.AgentID)
	set(q, "buyer", t.Buyer)
	return request[Trends](ctx, c, Request{Method: http.MethodGet, Path: "/v1/run-trends", Query: q}, "trends")
}

// ClusterActivity has the totals of all tenants, and the present load.
type ClusterActivity struct {
	Trends      Trends     `json:"trends"`
	Queued      int64      `json:"queued"`
	Nodes       []NodeLoad `json:"nodes"`
	HasAgents   bool       `json:"has_agents"`
	HasBackends bool       `json:"has_backends"`
}

// NodeLoad is how many runs a node can execute at once, executes, and follows at other organisations.
type NodeLoad struct {
	StackID   string `json:"stack_id"`
	Workers   int    `json:"workers"`
	Running   int    `json:"running"`
	Forwarded int    `json:"forwarded"`
}

// ClusterActivity returns the cluster's activity to a platform administrator. days is as in TrendQuery.
func (c *Client) ClusterActivity(ctx context.Context, days int) (*ClusterActivity, error) {
	r := Request{Method: http.MethodGet, Path: "/v1/cluster-activity", Query: daysQuery(days)}
	return request[ClusterActivity](ctx, c, r, "activity")
}

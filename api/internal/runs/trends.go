package runs

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/trend"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// viewTrends calls view with the period that the request asks for.
func (h Handler) viewTrends(view func(storage.Reader, trend.Query) error) error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	q := trend.Query{Days: 7, Now: time.Now().UTC(), Organization: h.services.Organization}
	if h.Query.Has("days") {
		if q.Days, err = strconv.Atoi(h.Query.Get("days")); err != nil || q.Days < 1 || q.Days > trend.MaxDays {
			return fault.Invalid("days", "days must be a number from 1 to %d.", trend.MaxDays)
		}
	}
	return h.services.Store.View(h.Context(), read, func(s storage.Snapshot) error {
		h.Index = s.Index()
		return view(s, q)
	})
}

// RunTrends responds with the tenant's trends. Amounts of money need the scope of usage reports.
func (h Handler) RunTrends() error {
	var report *trend.Report
	err := h.viewTrends(func(r storage.Reader, q trend.Query) (err error) {
		q.TenantID, q.AgentID, q.Buyer = h.Auth.TenantID, h.Query.Get("agent_id"), h.Query.Get("buyer")
		q.Money = h.MayReadSettings()
		q.Buyers = buyerNames{r, h.services.Organization, q.TenantID, map[string]bool{}}
		report, err = trend.Read(r, q)
		return err
	})
	return h.Result(h.Index, err, http.StatusOK, reply.Of("trends", report))
}

// buyerNames implements trend.Buyers for a selling tenant.
type buyerNames struct {
	store                  storage.Reader
	organization, sellerID string
	local                  map[string]bool // by the buyer's tenant id
}

// OfPrincipal implements trend.Buyers.
func (buyerNames) OfPrincipal(principalID string, known map[string]string) string {
	if at := strings.LastIndexByte(principalID, '@'); at >= 0 && registry.IsLocalDomain(principalID) {
		return run.LocalBuyer(strings.TrimSuffix(principalID[at+1:], registry.LocalDomain("")))
	}
	return registry.OrganizationOf(principalID, known)
}

// OfSale implements trend.Buyers. A sale to this cluster's own organisation may also be a sale to
// another cell.
func (b buyerNames) OfSale(s quota.Sale) string {
	if s.Organization != b.organization {
		return s.Organization
	}
	if _, known := b.local[s.PartnerTenantID]; !known {
		_, err := registry.GetPeering(b.store, id.OfLocalPeering(b.sellerID, s.PartnerTenantID))
		b.local[s.PartnerTenantID] = err == nil
	}
	if b.local[s.PartnerTenantID] {
		return run.LocalBuyer(s.PartnerTenantID)
	}
	return s.Organization
}

// clusterActivity describes the activity of the whole cluster. It names no tenant, agent or buyer.
type clusterActivity struct {
	Trends      *trend.Report `json:"trends"`
	Queued      uint64        `json:"queued"`
	Nodes       []nodeLoad    `json:"nodes"`
	HasAgents   bool          `json:"has_agents"`
	HasBackends bool          `json:"has_backends"`
}

type nodeLoad struct {
	StackID   string `json:"stack_id"`
	Workers   int    `json:"workers"`
	Running   int    `json:"running"`
	Forwarded int    `json:"forwarded"`
}

// ClusterActivity responds with the trends of the whole cluster, and the load of its nodes.
func (h Handler) ClusterActivity() error {
	out := clusterActivity{Nodes: []nodeLoad{}}
	out.HasBackends = slices.ContainsFunc(h.services.Models.Backends(), func(b model.Backend) bool {
		return b.Name != builtin.Name
	})
	err := h.viewTrends(func(r storage.Reader, q trend.Query) error {
		high, normal, low, err := queue.Depth(r)
		out.Queued = high + normal + low
		if err != nil {
			return err
		}

		q.Money = true
		if out.Trends, err = trend.Read(r, q); err != nil {
			return err
		}
		return queue.EachSession(r, func(s *queue.Session) bool {
			if !s.Ended {
				out.Nodes = append(out.Nodes, nodeLoad{s.StackID, s.Workers, s.Leased, s.Relays})
			}
			return true
		})
	})
	if err == nil {
		out.HasAgents, err = h.anyTenantHasAgents()
	}
	return h.Result(h.Index, err, http.StatusOK, reply.Of("activity", out))
}

// anyTenantHasAgents reports whether any tenant has an agent. It assumes so for a cluster with more
// than 20 tenants.
func (h Handler) anyTenantHasAgents() (bool, error) {
	read := storage.Read{Consistency: storage.Stale, MinIndex: h.Index}
	tenants, next, _, err := h.services.Tenants.ListTenants(h.Context(), read, "", 20)
	for _, t := range tenants {
		agents, _, _, err := h.services.Catalog.ListAgents(h.Context(), read, t.ID, "", 1)
		if err != nil || len(agents) > 0 {
			return true, err
		}
	}
	return next != "", err
}

package admin

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// auditChain returns the tenant whose audit chain is requested; "" means the platform's own chain.
// A tenant's administrator may only read that tenant's chain. With the scope platform:read, the
// name platform always means the platform's chain, even if an old tenant has that name.
func (h Handler) auditChain() (string, error) {
	want, named := h.Query.Get("tenant_id"), h.Query.Has("tenant_id")
	switch {
	case named && h.Auth.Has(tenancy.PlatformRead) && want == tenancy.PlatformName:
		return "", nil
	case !named || want == h.Auth.TenantID:
		return h.Auth.TenantID, nil
	}
	return want, cmp.Or(request.ValidID("tenant_id", want), h.Auth.Views(want))
}

// ListAudit responds with one page of an audit log, and with the head of its chain.
func (h Handler) ListAudit() error {
	chain, err := h.auditChain()
	if err != nil {
		return err
	}
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	f := audit.Filter{Action: h.Query.Get("action"), Principal: h.Query.Get("principal_id")}
	switch order := h.Query.Get("order"); order {
	case "", "asc":
	case "desc":
		f.Newest = true
	default:
		return fault.Invalid("order", "order must be asc (oldest first) or desc.")
	}
	if f.From, err = h.Time("from"); err != nil {
		return err
	}
	if f.To, err = h.Time("to"); err != nil {
		return err
	}
	filter := strings.Join([]string{
		h.Query.Get("action"), h.Query.Get("from"), h.Query.Get("to"), h.Query.Get("order"),
	}, "\n")
	if f.Principal != "" { // without a principal, a cursor's filter has four parts
		filter += "\n" + f.Principal
	}
	if f.Organization = peerName(h.Query.Get("peer")); f.Organization != "" {
		filter += "\npeer=" + f.Organization
	}
	if f.TrustDomains, err = h.trustDomainsOf(read, f.Organization); err != nil {
		return err
	}
	if f.After, err = auditPlace(cursor, chain, filter); err != nil {
		return err
	}
	f.Omitted = h.omittedActions(chain)

	var records []audit.Record
	var next uint64
	var head audit.Head
	err = h.services.Store.View(h.Context(), read, func(s storage.Snapshot) (err error) {
		h.Index = s.Index()
		if head, err = audit.ReadHead(s, chain); err != nil {
			return err
		}
		records, next, err = audit.List(s, chain, f, limit)
		return err
	})
	if err != nil {
		return err
	}
	cursor = ""
	if next != 0 {
		cursor = tenancy.Cursor(chain, "audit", filter, strconv.FormatUint(next, 10))
	}
	cas := h.services.AuditRetention.Authorities()
	fields := []reply.Field{
		reply.List("records", records), reply.Cursor(cursor), reply.Of("head", head), reply.Of("ca_fingerprint", cas[0]),
	}
	if len(cas) > 1 {
		fields = append(fields, reply.Of("former_ca_fingerprints", cas[1:]))
	}
	if f.Omitted != nil {
		hideDetails(records)
		fields = append(fields, reply.Of("omitted_actions", f.Omitted))
		fields = append(fields, reply.Warnings([]string{omissionWarning}))
	}
	return h.Reply(http.StatusOK, fields...)
}

// trustDomainsOf returns the trust domains of all peerings with an organisation, including revoked
// peerings. The name itself is in the result, so that a trust domain selects its records too.
func (h Handler) trustDomainsOf(read storage.Read, organization string) ([]string, error) {
	if organization == "" {
		return nil, nil
	}

	domains := []string{organization}

	const pageSize = 200
	for cursor := ""; ; {
		page, next, _, err := h.services.Peerings.List(h.Context(), read, cursor, pageSize)
		if err != nil {
			return nil, err
		}

		for i := range page {
			if page[i].Organization == organization && page[i].TrustDomain != "" {
				domains = append(domains, page[i].TrustDomain)
			}
		}
		if next == "" {
			return domains, nil
		}
		cursor = next
	}
}

// GetAuditRetention responds with how long the records of an audit log are kept.
func (h Handler) GetAuditRetention() error {
	chain, err := h.auditChain()
	if err != nil {
		return err
	}
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	p, index, err := h.services.AuditRetention.Get(h.Context(), read, chain)
	return h.Result(index, err, http.StatusOK, reply.Of("audit_retention", p))
}

// PutAuditRetention sets how long the records of an audit log are kept.
func (h Handler) PutAuditRetention() error {
	chain, err := h.auditChain()
	if err != nil {
		return err
	}
	var wanted struct {
		RetentionMS tenancy.Field[*int64] `json:"retention_ms"`
	}
	if err := h.DecodeObject("audit_retention", &wanted); err != nil {
		return err
	}
	if !wanted.RetentionMS.Set {
		return fault.Invalid("audit_retention.retention_ms", "retention_ms must be set; null keeps the log for ever.")
	}

	p, index, err := h.services.AuditRetention.Put(h.Context(), h.Actor(), chain, wanted.RetentionMS.Value)
	return h.Result(index, err, http.StatusOK, reply.Of("audit_retention", p))
}

// auditPlace returns the sequence after which a page of a chain begins.
func auditPlace(cursor, chain, filter string) (uint64, error) {
	if cursor == "" {
		return 0, nil
	}
	place, err := tenancy.ParseCursor(cursor, chain, "audit", filter)
	if err != nil {
		return 0, err
	}
	after, err := strconv.ParseUint(place, 10, 64)
	if err != nil {
		return 0, fault.Invalid("cursor", "cursor is invalid for this list; omit it to start from the first page.")
	}
	return after, nil
}

// peerName returns the name under which records have a peer. That of an outside agent is its host,
// which people also give with a port, or as a URL.
func peerName(given string) string {
	if u, err := url.Parse(given); err == nil && u.Host != "" {
		return strings.ToLower(u.Hostname())
	}
	if host, _, err := net.SplitHostPort(given); err == nil && host != "" {
		return strings.ToLower(host)
	}
	return given
}

package api

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// auditChain returns the tenant whose audit chain is requested; "" means the platform's own. A tenant's admin may only read the
// own tenant's chain. With the scope platform:read, the name platform always means the platform's chain, even if an old tenant is called so.
func (c *call) auditChain() (string, error) {
	want, named := c.query.Get("tenant_id"), c.query.Has("tenant_id")
	switch {
	case named && c.auth.Has(tenancy.PlatformRead) && want == tenancy.PlatformName:
		return "", nil
	case !named || want == c.auth.TenantID:
		return c.auth.TenantID, nil
	}
	return want, cmp.Or(validID("tenant_id", want), c.auth.Views(want))
}

func (c *call) listAudit() error {
	chain, err := c.auditChain()
	if err != nil {
		return err
	}
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	f := audit.Filter{Action: c.query.Get("action"), Principal: c.query.Get("principal_id")}
	switch order := c.query.Get("order"); order {
	case "", "asc":
	case "desc":
		f.Newest = true
	default:
		return fault.Invalid("order", "order must be asc (oldest first) or desc.")
	}
	if f.From, err = c.time("from"); err != nil {
		return err
	}
	if f.To, err = c.time("to"); err != nil {
		return err
	}
	filter := strings.Join([]string{c.query.Get("action"), c.query.Get("from"), c.query.Get("to"), c.query.Get("order")}, "\n")
	if f.Principal != "" { // without a principal, a cursor's filter has four parts
		filter += "\n" + f.Principal
	}
	if f.Organization = c.query.Get("peer"); f.Organization != "" {
		filter += "\npeer=" + f.Organization
	}
	if f.TrustDomains, err = c.trustDomainsOf(read, f.Organization); err != nil {
		return err
	}
	if f.After, err = auditPlace(cursor, chain, filter); err != nil {
		return err
	}
	f.Omitted = c.omittedActions(chain)

	var records []audit.Record
	var next uint64
	var head audit.Head
	err = c.s.o.Store.View(c.ctx(), read, func(s storage.Snapshot) (err error) {
		c.index = s.Index()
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
	cas := c.s.o.AuditRetention.Authorities()
	members := []member{listOf("records", records), cursorOf(cursor), {"head", head}, {"ca_fingerprint", cas[0]}}
	if len(cas) > 1 {
		members = append(members, member{"former_ca_fingerprints", cas[1:]})
	}
	if f.Omitted != nil {
		hideDetails(records)
		members = append(members, member{"omitted_actions", f.Omitted})
		members = append(members, warnings([]string{omissionWarning}))
	}
	return c.reply(http.StatusOK, members...)
}

// trustDomainsOf returns the trust domains of all peerings with an organisation, including revoked ones. The
// name itself is among them, so that a trust domain selects its records too.
func (c *call) trustDomainsOf(read storage.Read, organization string) ([]string, error) {
	if organization == "" {
		return nil, nil
	}

	domains := []string{organization}

	const pageSize = 200
	for cursor := ""; ; {
		page, next, _, err := c.s.o.Peerings.List(c.ctx(), read, cursor, pageSize)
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

func (c *call) getAuditRetention() error {
	chain, err := c.auditChain()
	if err != nil {
		return err
	}
	read, err := c.read()
	if err != nil {
		return err
	}
	p, index, err := c.s.o.AuditRetention.Get(c.ctx(), read, chain)
	return c.result(index, err, http.StatusOK, member{"audit_retention", p})
}

func (c *call) putAuditRetention() error {
	chain, err := c.auditChain()
	if err != nil {
		return err
	}
	var wanted struct {
		RetentionMS tenancy.Field[*int64] `json:"retention_ms"`
	}
	if err := c.object("audit_retention", &wanted); err != nil {
		return err
	}
	if !wanted.RetentionMS.Set {
		return fault.Invalid("audit_retention.retention_ms", "retention_ms must be set; null keeps the log for ever.")
	}

	p, index, err := c.s.o.AuditRetention.Put(c.ctx(), c.actor(), chain, wanted.RetentionMS.Value)
	return c.result(index, err, http.StatusOK, member{"audit_retention", p})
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

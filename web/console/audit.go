package console

import (
	"bytes"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

const (
	auditPage = 100
	// maxVerified is the number of records that a page verifies. The command line verifies longer chains.
	maxVerified = 50_000
)

// auditView is the view of audit.html.
type auditView struct {
	// The filter. From and To are UTC days, and both are included.
	Action, Principal, Peer, From, To string
	// Log is the tenant whose log is shown, or the platform. Tenants are the choices of whoever may read all logs.
	Log     string
	Tenants []client.Tenant

	// Omitted are the prefixes of the actions that a viewer may not read.
	Omitted []string

	Records     []auditLine
	First, Next string // the addresses of other pages of the list
	Verify      string // the address that verifies the chain; "" if it can't be verified here
	Verdict     *verdict
}

// Name names the log that is shown.
func (v auditView) Name() string {
	if v.Log == tenancy.PlatformName {
		return "the platform"
	}
	return "the tenant " + v.Log
}

// auditLine is a record as the list shows it.
type auditLine struct {
	client.AuditRecord
	exists func(section, objectID string) bool
}

// Page is the address of what the record is about; "" if it has no page.
func (l auditLine) Page() string {
	kind, id, _ := strings.Cut(l.Resource, "/")
	part := map[string]string{"run": "runs", "agent": "agents", "tool": "tools", "schedule": "schedules", "webhook": "webhooks", "policy": "policies"}[kind]
	if part == "" || id == "" || strings.Contains(id, "/") {
		return ""
	}

	// A refused request may name a run that never existed.
	existed := l.Outcome == "ok" || strings.HasPrefix(l.Action, "run.")
	if !existed || !l.exists(part, id) {
		return ""
	}
	return ui.Path(part, id)
}

// verdict is the result of verifying the tenant's chain of records.
type verdict struct {
	Records int
	Deleted uint64 // at the beginning
	TooLong bool
	Error   string
}

func (q *request) showAudit() error {
	v := auditView{
		Action: strings.TrimSpace(q.query("action")), Principal: strings.TrimSpace(q.query("principal")),
		Peer: strings.TrimSpace(q.query("peer")), From: q.query("from"), To: q.query("to"),
	}
	v.Log, v.Tenants = q.chosenTenant("log")
	cursor := q.query("cursor")

	page, err := q.readAudit(&v, cursor)
	if fault.Is(err, fault.InvalidRequest) {
		return q.again(err, q.r.URL.RequestURI(), func(q *request) error { return q.show("audit.html", "Audit", v) })
	}
	if err != nil {
		return err
	}
	exists := q.exists
	if v.Log != q.tenantID() { // the reader's pages show only the own tenant's objects
		exists = func(string, string) bool { return false }
	}
	for _, r := range page.Items {
		v.Records = append(v.Records, auditLine{r, exists})
	}
	address := func(name, value string) string {
		query := url.Values{name: {value}}
		for field, text := range map[string]string{"log": q.query("log"), "action": v.Action, "principal": v.Principal, "peer": v.Peer, "from": v.From, "to": v.To} {
			if text != "" {
				query.Set(field, text)
			}
		}
		return Root + "audit?" + query.Encode()
	}
	if cursor != "" {
		v.First = address("cursor", "")
	}
	if page.Next != "" {
		v.Next = address("cursor", page.Next)
	}
	_ = page.Beside("omitted_actions", &v.Omitted) // the member is optional
	if q.c.o.VerifyAudit != nil && v.Omitted == nil {
		v.Verify = address("verify", "yes")
		if q.query("verify") != "" {
			if v.Verdict, err = q.verifyAudit(v.Log); err != nil {
				return err
			}
		}
	}
	return q.show("audit.html", "Audit", v)
}

// readAudit reads a page of the records that the view's filter selects.
func (q *request) readAudit(v *auditView, cursor string) (_ *client.Page[client.AuditRecord], err error) {
	filter := client.AuditFilter{TenantID: v.Log, Action: v.Action, PrincipalID: v.Principal, Peer: v.Peer, Newest: true}
	if filter.From, err = startOfDay("from", "The first day", v.From); err != nil {
		return nil, err
	}
	if filter.To, err = endOfDay("to", "The last day", v.To); err != nil {
		return nil, err
	}
	return q.api.Audit(filter).Page(q.r.Context(), cursor, auditPage)
}

// verifyAudit reads a log's whole chain, and verifies it up to the head that comes with its last page.
func (q *request) verifyAudit(log string) (*verdict, error) {
	var records bytes.Buffer
	var head json.RawMessage
	n := 0
	for page, err := range q.api.Audit(client.AuditFilter{TenantID: log}).Pages(q.r.Context()) {
		if err != nil {
			return nil, err
		}
		for _, raw := range page.Raw {
			if err := json.Compact(&records, raw); err != nil {
				return nil, err
			}
			records.WriteByte('\n')
		}
		if n += len(page.Raw); n > maxVerified {
			return &verdict{TooLong: true}, nil
		}
		if err := page.Beside("head", &head); err != nil {
			return nil, err
		}
	}
	v := new(verdict)
	var err error
	if v.Records, v.Deleted, err = q.c.o.VerifyAudit(&records, head); err != nil {
		v.Error = err.Error()
	}
	return v, nil
}

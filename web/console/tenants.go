package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

const day = 24 * time.Hour

// tenantsView is the view of tenants.html.
type tenantsView struct {
	Tenants     []tenantLine
	Storage     *client.RunStorage // nil if the node doesn't know it
	Deletions   []client.TenantDeletion
	First, Next string // the addresses of other pages of the list
	Plans       []string
	Once        string // the idempotency key of the form
}

// tenantLine is a tenant as the pages show it.
type tenantLine struct {
	client.Tenant
	// Bytes is how much disk its runs take, if it is one of the largest that keep them for ever; otherwise nil.
	Bytes *int64
}

// Kept is how long its runs are kept after they have ended.
func (t tenantLine) Kept() string {
	if t.RunRetentionMS == nil {
		return "forever"
	}
	return took(time.Duration(*t.RunRetentionMS) * time.Millisecond)
}

// Days is the same as a number, for the form; "" means for ever.
func (t tenantLine) Days() string {
	if t.RunRetentionMS == nil {
		return ""
	}
	return strconv.FormatFloat(float64(*t.RunRetentionMS)/float64(day/time.Millisecond), 'f', -1, 64)
}

// Limits are those of its quotas that people ask for most.
func (t tenantLine) Limits() string {
	var all []string
	if n := t.Quotas.Runs.MaxConcurrentRuns; n != nil {
		all = append(all, ui.Plural(*n, "concurrent run"))
	}
	if b := t.Quotas.Models.TokenBudget; b != nil {
		if b.MaxTokens != nil {
			all = append(all, ui.Plural(*b.MaxTokens, "token")+" per "+b.Window)
		}
		if b.MaxCostUSD != nil {
			all = append(all, dollars(*b.MaxCostUSD)+" per "+b.Window)
		}
	}
	return cmp.Or(strings.Join(all, " · "), "no limit on runs, tokens or cost")
}

// runStorage returns how much disk runs take on this node, and those of each tenant as far as it is known.
func (q *request) runStorage() (*client.RunStorage, map[string]*int64) {
	if !q.rights().May("platform:read") {
		return nil, nil
	}
	c, err := q.api.Cluster(q.r.Context())
	if err != nil || c.RunStorage == nil { // the page is worth showing without it
		return nil, nil
	}
	of := make(map[string]*int64)
	for _, t := range c.RunStorage.KeptForEver {
		of[t.TenantID] = &t.Bytes
	}
	return c.RunStorage, of
}

func (q *request) listTenants() error {
	cursor := q.query("cursor")
	page, err := q.api.Tenants().Page(q.r.Context(), cursor, 0)
	if err != nil {
		return err
	}
	v := tenantsView{
		Plans: []string{"demo", "standard", "enterprise"},
		Once:  q.once("once"),
	}
	var of map[string]*int64
	v.Storage, of = q.runStorage()
	for _, t := range page.Items {
		v.Tenants = append(v.Tenants, tenantLine{t, of[t.ID]})
	}
	if cursor != "" {
		v.First = Root + "tenants"
	} else if gone, err := ui.All(q.r.Context(), q.api.TenantDeletions()); err == nil { // the page is worth showing without them
		v.Deletions = gone
	}
	if page.Next != "" {
		v.Next = Root + "tenants?" + url.Values{"cursor": {page.Next}}.Encode()
	}
	return q.show("tenants.html", "Tenants", v)
}

// createTenant creates a tenant with the limits of a plan.
func (q *request) createTenant() error {
	create := client.TenantCreate{ID: strings.TrimSpace(q.form("id"))}
	create.Name, create.PlanTier = client.Some(strings.TrimSpace(q.form("name"))), client.Some(q.form("plan"))
	t, err := q.api.With(client.Call{IdempotencyKey: q.form("once")}).CreateTenant(q.r.Context(), create)
	if err != nil {
		return q.again(err, Root+"tenants", (*request).listTenants)
	}
	return q.redirect(ui.Path("tenants", t.ID))
}

// chosenTenant returns the tenant that a parameter of the address names, or else the reader's, and the tenants
// to choose from. The choice needs the scope platform:read.
func (q *request) chosenTenant(parameter string) (tenantID string, all []client.Tenant) {
	if !q.rights().May("platform:read") {
		return q.tenantID(), nil
	}

	if q.c.o.Operators {
		all = ui.Items(q.api.Tenants().Page(q.r.Context(), "", client.MaxLimit))
	}
	return cmp.Or(strings.TrimSpace(q.query(parameter)), q.tenantID()), all
}

// tenantView is the view of tenant.html.
type tenantView struct {
	tenantLine
	Keys     []client.Key
	MoreKeys bool
	// AboutKeys says that the page answers a form that issues or revokes a key.
	AboutKeys bool
	// Principal selects the keys that it owns, has issued or has rotated.
	Principal string
	Parts     []*partForm
	Roles     []choice
	Once      string // the idempotency key of the form for a new key
	// Issued is the key that was just issued. Its secret isn't shown again.
	Issued *client.Key
}

// keyRoles returns the roles for a tenant's new key, the narrowest first, with what their holders see.
func keyRoles(t *client.Tenant) []choice {
	roles := []choice{
		{Value: "tenant_member", Name: "a person who sees only their own runs"},
		{Value: "tenant_user", Name: "a person who sees everybody’s runs"},
		{Value: "tenant_admin", Name: "a person who sees and changes everything"},
		{Value: "tenant_service", Name: "a program that sees everybody’s runs"},
		{Value: "tenant_worker", Name: "a program that sees only its tool calls"},
	}
	if slices.Contains(t.Metadata.Tags, "customer") {
		roles = slices.Insert(roles, 0, choice{Value: "tenant_customer", Name: "a customer who sees its own runs and bills"})
	}
	return roles
}

func (q *request) showTenant() error { return q.tenant(nil, nil) }

// tenant shows a tenant. refused is a part that couldn't be saved as it was written, and issued a new key; both may be nil.
func (q *request) tenant(refused *partForm, issued *client.Key) error {
	ctx, tenantID := q.r.Context(), q.r.PathValue("tenant_id")
	t, err := q.api.GetTenant(ctx, tenantID)
	if err != nil {
		return err
	}
	_, of := q.runStorage()
	v := tenantView{tenantLine: tenantLine{*t, of[t.ID]}, Issued: issued, Once: q.once("once")}
	v.Roles = keyRoles(t)
	if q.rights().May("platform:read") {
		v.Roles = append(v.Roles, choice{Value: "platform_viewer", Name: "a person who sees the whole cluster, but no content"})
	}
	v.AboutKeys = q.form("do") == "issue" || q.form("do") == "revoke"
	v.Principal = strings.TrimSpace(q.query("of"))
	keys, err := q.api.KeysOf(tenantID, v.Principal).Page(ctx, "", client.MaxLimit)
	if err != nil {
		return err
	}
	v.Keys, v.MoreKeys = keys.Items, keys.Next != ""
	if v.Parts, err = q.partForms(t, refused); err != nil {
		return err
	}
	return q.show("tenant.html", tenantID, v)
}

// changeTenant enables or disables a tenant, sets its quotas, its entitlements or how long runs are kept, or issues or revokes a key.
func (q *request) changeTenant() error {
	ctx, tenantID := q.r.Context(), q.r.PathValue("tenant_id")
	here := ui.Path("tenants", tenantID)
	saved := ""
	var err error
	switch q.form("do") {
	case "enable":
		_, err = q.api.EnableTenant(ctx, tenantID)
	case "disable":
		_, err = q.api.DisableTenant(ctx, tenantID)
	case "keep":
		var answer client.Answer
		err = q.keepRuns(tenantID, &answer)
		saved = strings.Join(append([]string{"Saved."}, answer.Warnings()...), " ")
	case "revoke":
		return q.revokeKey(tenantID, here)
	case "issue":
		k, err := q.issueKey(tenantID)
		if err != nil {
			return q.again(err, here, (*request).showTenant)
		}
		q.address = here
		return q.tenant(nil, k)
	case "quotas", "entitlements":
		refused, err := q.savePart(tenantID)
		if err != nil {
			return q.again(err, here, (*request).showTenant)
		}
		if refused != nil {
			q.address, q.status = here, cmp.Or(q.status, http.StatusBadRequest)
			return q.tenant(refused, nil)
		}
		saved = strings.Join(append([]string{"Saved."}, q.unknownTools()...), " ")
	default:
		err = fault.Invalid("do",
			"The form's action must be one of \"enable\", \"disable\", \"keep\", \"issue\", \"revoke\", \"quotas\" or "+
				"\"entitlements\".")
	}
	if err != nil {
		return q.again(err, here, (*request).showTenant)
	}
	if saved != "" {
		return q.after(done{Text: saved}, here, (*request).showTenant)
	}
	return q.redirect(here)
}

// revokeKey revokes a key, and names what will stop.
func (q *request) revokeKey(tenantID, here string) error {
	warnings, err := q.api.RevokeKeyWithWarnings(q.r.Context(), tenantID, q.form("key"))
	if err != nil {
		return q.again(err, here, (*request).showTenant)
	}
	if len(warnings) == 0 {
		return q.redirect(here)
	}
	return q.after(done{Text: "The key is revoked.", Warnings: warnings}, here, (*request).showTenant)
}

// issueKey issues a key for a person or a program, as the role says.
func (q *request) issueKey(tenantID string) (*client.Key, error) {
	role := q.form("role")
	if role == "" {
		return nil, fault.Invalid("role", "You must choose a role.")
	}

	k := client.KeyCreate{PrincipalID: strings.TrimSpace(q.form("principal")), PrincipalType: "user", Roles: []string{role}}
	k.AgentIDs = strings.Fields(strings.ReplaceAll(q.form("agents"), ",", " "))
	if role == "tenant_service" || role == "tenant_worker" {
		k.PrincipalType = "service"
	}

	expiry, err := endOfDay("last_day", "The last valid day", q.form("last_day"))
	switch {
	case err != nil:
		return nil, err
	case expiry.IsZero():
	case expiry.Before(time.Now()):
		return nil, fault.Invalid("last_day", "The last valid day must not be in the past.")
	default:
		k.ExpiresAt = &expiry
	}

	var answer client.Answer
	key, err := q.api.With(client.Call{IdempotencyKey: q.form("once"), Answer: &answer}).IssueKey(q.r.Context(), tenantID, k)
	if warnings := answer.Warnings(); len(warnings) > 0 {
		q.done = &done{Text: "The key was created.", Warnings: warnings}
	}
	return key, err
}

// keepRuns sets how many days the tenant's runs are kept after they have ended.
func (q *request) keepRuns(tenantID string, answer *client.Answer) error {
	u := client.TenantUpdate{RunRetentionMS: client.Some[*int64](nil)}
	if text := strings.TrimSpace(q.form("days")); text != "" {
		days, err := strconv.ParseFloat(text, 64)
		if err != nil || !(days > 0 && days <= 36_500) {
			return fault.Invalid("days",
				"Run retention must be more than 0 and at most 36,500 days. Leave the field empty to keep runs forever.")
		}
		ms := int64(days * float64(day/time.Millisecond))
		u.RunRetentionMS = client.Some(&ms)
	}
	_, err := q.api.With(client.Call{Answer: answer}).UpdateTenant(q.r.Context(), tenantID, u)
	return err
}

package tenancy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
)

// maxCredential is the length of the longest secret that is looked up, in bytes.
const maxCredential = 256

// Options configures a Directory. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Logger   *zap.Logger
	// Tokens accepts tokens of issuers; nil accepts API keys alone.
	Tokens Tokens
	// Unended says which runs a tenant's deletion waits for that began at since; nil leaves that out.
	Unended func(r storage.Reader, tenantID string, since time.Time) ([]UnendedRuns, error)
	// AuditCopied says that deletions wait for a copy of the audit log; see DeleterOptions.AwaitsAudit.
	AuditCopied bool
	// Exporters write the kinds that were declared without an export function, by the name of their lines.
	Exporters map[string]Exporter
	// Now is the clock that decides whether keys have expired; nil means time.Now.
	Now func() time.Time
}

// Directory looks up tenants and keys. It keeps them in memory, updated by a watch on the store. A name is reported as
// not found only after memory has caught up with the cluster. A Directory is safe for concurrent use.
type Directory struct {
	store   storage.Store
	cmds    *Commands
	now     func() time.Time
	tokens  Tokens
	unended func(r storage.Reader, tenantID string, since time.Time) ([]UnendedRuns, error)

	auditCopied bool
	exporters   map[string]Exporter

	tenants   Records[Tenant]
	keys      Records[keyRecord]
	deletions Records[Deletion]

	memory *cache.Cache[*identities]
	failed failures
}

// New returns a Directory, which must be closed. The store need not be started yet.
func New(o Options) *Directory {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Now == nil {
		o.Now = time.Now
	}
	d := &Directory{
		store: o.Store, cmds: o.Commands, now: o.Now, tokens: o.Tokens, exporters: o.Exporters,
		unended: o.Unended, auditCopied: o.AuditCopied, memory: follow(o.Store, o.Logger),
	}
	d.tenants = Records[Tenant]{Table: &o.Commands.tenants, Store: o.Store, Log: o.Logger}
	d.keys = Records[keyRecord]{Table: &o.Commands.keys, Store: o.Store, Log: o.Logger}
	d.deletions = Records[Deletion]{Table: &o.Commands.deletions, Store: o.Store, Log: o.Logger}
	d.failed = newFailures(o.Now)
	return d
}

// Close stops the directory's background work and waits for it to end.
func (d *Directory) Close() { d.memory.Close() }

// sync returns once memory includes every write that was acknowledged before the call.
func (d *Directory) sync(ctx context.Context) error {
	err := d.memory.Sync(ctx)
	if err != nil && ctx.Err() != nil {
		err = fault.New(fault.Timeout, "Timed out waiting for the store; retry the request.").Because(ctx.Err())
	}
	return err
}

// Source describes where a request comes from.
type Source struct {
	IP        string // without a port
	UserAgent string
	// MCP is set for a request to the MCP endpoint, and for those that the node makes to serve it.
	MCP bool
}

// Authenticate returns the identity that secret belongs to: an API key, or an issuer's token. The result is shared between requests and must not be modified; it
// has no session. Errors:
//
//   - fault.Unauthorized: the secret is unknown, expired or revoked.
//   - fault.Forbidden: the tenant is disabled, or no rule of the token's issuer gives it any rights.
//   - fault.RateLimited: too many credentials from src have failed. Valid secrets are never limited, whatever else came from src.
//   - fault.Unavailable: the secret isn't in memory and the store can't be reached, or the token's issuer hasn't answered yet.
func (d *Directory) Authenticate(ctx context.Context, secret string, src Source) (*Auth, error) {
	if d.isToken(secret) {
		return d.authenticateToken(ctx, secret, src)
	}
	if len(secret) > maxCredential {
		if wait := d.failed.wait(src.IP, ""); wait > 0 {
			return nil, tooMany(wait)
		}
		return nil, d.refuse(src, "")
	}
	var buf [maxCredential]byte
	sum := sha256.Sum256(buf[:copy(buf[:], secret)])
	known, all := d.memory.Get()
	e := known.entry(sum)
	if e == nil {
		// Until memory is complete, a valid credential may be among the unknown ones.
		if wait := d.failed.wait(src.IP, ""); wait > 0 && all {
			return nil, tooMany(wait)
		}
		if err := d.sync(ctx); err != nil {
			return nil, err
		}
		known, _ = d.memory.Get()
		if e = known.entry(sum); e == nil {
			return nil, d.refuse(src, "")
		}
	}
	if e.expired(d.now()) {
		if wait := d.failed.wait(src.IP, e.auth.KeyID); wait > 0 {
			return nil, tooMany(wait)
		}
		return nil, d.refuse(src, e.auth.KeyID)
	}
	return d.admit(ctx, e.auth, src)
}

func (d *Directory) isToken(secret string) bool {
	return d.tokens != nil && strings.Count(secret, ".") == 2 // no API key has a dot
}

// Recognizes reports whether secret is a valid credential of an active tenant, according to this
// node's memory. It grants nothing, doesn't ask the leader, and counts no failure.
func (d *Directory) Recognizes(ctx context.Context, secret string) bool {
	known, _ := d.memory.Get()

	var auth *Auth
	if d.isToken(secret) {
		auth, _ = d.tokens.Authenticate(ctx, secret)
	} else if e := known.entry(sha256.Sum256([]byte(secret))); e != nil && !e.expired(d.now()) {
		auth = e.auth
	}
	if auth == nil {
		return false
	}

	t := known.tenant(auth.TenantID)
	return t != nil && t.Status == Active
}

// admit returns auth unless its tenant lets nobody in.
func (d *Directory) admit(ctx context.Context, auth *Auth, src Source) (*Auth, error) {
	t, err := d.Tenant(ctx, auth.TenantID)
	if fault.Is(err, fault.NotFound) && auth.Login != nil {
		return nil, fault.New(fault.Forbidden, "The token belongs to a tenant that does not exist in this cluster.")
	}
	if fault.Is(err, fault.NotFound) { // it was deleted, and its keys are about to be
		return nil, d.refuse(src, "")
	}
	if err != nil {
		return nil, err
	}
	// A platform admin keeps its rights while its home tenant is disabled; otherwise nobody could enable it again.
	if t.Status == Disabled && !auth.Has(PlatformAdmin) {
		return nil, fault.TenantDisabled("")
	}
	return auth, nil
}

func (d *Directory) refuse(src Source, keyID string) error {
	d.failed.add(src.IP, keyID)
	return fault.New(fault.Unauthorized, "Invalid credential; send a valid API key as a bearer token or in X-API-Key.")
}

func tooMany(wait time.Duration) error {
	return fault.New(fault.RateLimited, "Too many failed authentication attempts from this address; retry later.").After(wait)
}

// entry is a credential as kept in memory.
type entry struct {
	auth *Auth
	ends time.Time // zero: never expires
}

func (e *entry) expired(now time.Time) bool { return !e.ends.IsZero() && !now.Before(e.ends) }

func newEntry(raw []byte) (*entry, error) {
	var c credential
	if err := json.Unmarshal(raw, &c); err != nil {
		return nil, fmt.Errorf("tenancy: failed to decode the credential: %w", err)
	}
	c.complete()
	e := &entry{auth: &Auth{
		TenantID: c.TenantID, HomeTenantID: c.TenantID, KeyID: c.ID,
		Principal: Principal{ID: c.PrincipalID, Type: c.PrincipalType, DisplayName: c.DisplayName},
		Scopes:    c.Scopes, Roles: c.Roles, PolicyContext: c.PolicyContext, AgentIDs: c.AgentIDs,
	}}
	for _, end := range []*time.Time{c.ExpiresAt, c.Until} {
		if end != nil && (e.ends.IsZero() || end.Before(e.ends)) {
			e.ends = *end
		}
	}
	e.auth.ExpiresAt = e.ends
	return e, nil
}

// Tenant returns a tenant, or fault.NotFound. The result is shared and must not be modified.
func (d *Directory) Tenant(ctx context.Context, tenantID string) (*Tenant, error) {
	known, _ := d.memory.Get()
	if t := known.tenant(tenantID); t != nil {
		return t, nil
	}
	if err := d.sync(ctx); err != nil {
		return nil, err
	}
	known, _ = d.memory.Get()
	if t := known.tenant(tenantID); t != nil {
		return t, nil
	}
	return nil, noTenant()
}

// ActFor returns the identity with which auth acts for tenantID, the value of X-Tenant-Id. If tenantID is "" or auth's own
// tenant, that is auth itself. Only a service principal with the role platform_admin may act for another tenant; everybody else
// gets fault.Forbidden, whether the tenant exists or not.
func (d *Directory) ActFor(auth *Auth, tenantID string) (*Auth, error) {
	if tenantID == "" || tenantID == auth.TenantID {
		return auth, nil
	}
	if auth.Principal.Type != Service || !auth.HasRole(RolePlatformAdmin) || !auth.Has(PlatformAdmin) {
		return nil, fault.New(fault.Forbidden, "X-Tenant-Id must match the credential's tenant, or be omitted.").With("field", "X-Tenant-Id")
	}
	return d.movedTo(auth, tenantID)
}

// movedTo returns a copy of auth that acts in another tenant, or fault.NotFound.
func (d *Directory) movedTo(auth *Auth, tenantID string) (*Auth, error) {
	if _, err := d.Tenant(context.Background(), tenantID); err != nil {
		return nil, err
	}
	acting := *auth
	acting.TenantID = tenantID
	return &acting, nil
}

// Renew returns auth with the rights that its principal still has: those scopes of auth that one of the principal's valid keys grants, or the
// issuer's rule by which it signed in. It is for work that goes on, or begins, long after somebody asked for it. The error is fault.Forbidden if
// nothing grants any, or if a tenant that it acts in is disabled.
func (d *Directory) Renew(ctx context.Context, auth Auth) (Auth, error) {
	granted, err := d.scopesOf(ctx, &auth)
	if err != nil {
		return auth, err
	}
	if auth.Login != nil && d.tokens != nil {
		granted = append(granted, d.tokens.Granted(&auth)...)
	}
	if len(granted) == 0 && auth.Owner() != "" {
		return auth, fault.New(fault.Forbidden, "Cannot run on behalf of %s: this tenant member no longer has a key or rule for the agent %s.",
			auth.Principal.ID, fault.Enumerate(auth.AgentIDs)).With("principal_id", auth.Principal.ID)
	}
	if len(granted) == 0 {
		return auth, fault.New(fault.Forbidden, "Cannot run on behalf of %s: this user or service no longer has a valid key.",
			auth.Principal.ID).With("principal_id", auth.Principal.ID)
	}
	auth.Scopes = slices.DeleteFunc(slices.Clone(auth.Scopes), func(s Scope) bool { return !slices.Contains(granted, s) })
	for _, tenantID := range []string{auth.TenantID, auth.HomeTenantID} {
		t, err := d.Tenant(ctx, tenantID)
		if err != nil {
			return auth, err
		}
		if t.Status == Disabled && !auth.Has(PlatformAdmin) {
			return auth, fault.TenantDisabled(tenantID)
		}
	}
	return auth, nil
}

// scopesOf returns what the valid keys of a principal grant. It runs after every wait, so it decodes
// only the keys that mention the principal.
func (d *Directory) scopesOf(ctx context.Context, auth *Auth) (scopes []Scope, err error) {
	tenantID, principalID := auth.HomeTenantID, auth.Principal.ID
	err = d.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(keyPlace(tenantID, "")), func(_ string, raw []byte) bool {
			var k keyRecord
			if bytes.Contains(raw, []byte(principalID+`"`)) && json.Unmarshal(raw, &k) == nil &&
				k.PrincipalID == principalID && (k.ExpiresAt == nil || d.now().Before(*k.ExpiresAt)) &&
				(&Rights{Roles: k.Roles, AgentIDs: k.AgentIDs}).Sustains(auth) {
				k.complete()
				scopes = append(scopes, k.Scopes...)
			}
			return true
		})
	})
	return scopes, err
}

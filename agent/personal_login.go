package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PersonalGrant is the OAuth grant of an MCP server at which each principal has its own login.
const PersonalGrant = "personal"

// UsesPersonalLogins reports whether t is, or is offered by, a server with the grant PersonalGrant.
func (t *Tool) UsesPersonalLogins() bool { return t.personalURL() != "" }

// personalURL returns the URL of t's server if that has personal logins, or else "".
func (t *Tool) personalURL() string {
	// A put encodes the grant anew, so other tools are recognised without decoding their config.
	if t.Kind != mcp || !bytes.Contains(t.Config, []byte(`"`+PersonalGrant+`"`)) {
		return ""
	}

	var config struct {
		URL   string `json:"url"`
		OAuth struct {
			Grant string `json:"grant"`
		} `json:"oauth"`
	}
	if json.Unmarshal(t.Config, &config) != nil || config.OAuth.Grant != PersonalGrant {
		return ""
	}
	return config.URL
}

// LoginOwner returns the name under which a principal of this organisation has personal logins. A
// platform administrator who acts for another tenant must not get the logins of a namesake there.
func LoginOwner(auth *tenancy.Auth) string {
	if auth.HomeTenantID != "" && auth.HomeTenantID != auth.TenantID {
		return auth.HomeTenantID + "/" + auth.Principal.ID
	}
	return auth.Principal.ID
}

type listerKey struct{}

func withLister(ctx context.Context, by tenancy.Actor) context.Context {
	return context.WithValue(ctx, listerKey{}, LoginOwner(by.Auth))
}

// Lister returns the LoginOwner for whom the catalog calls Options.Offers with ctx, or "".
func Lister(ctx context.Context) string {
	owner, _ := ctx.Value(listerKey{}).(string)
	return owner
}

// keepOffers gives t the stored tools of the same server with personal logins, and reports whether there
// are any. Otherwise a put by a caller without a login, such as a pipeline, would take them from everybody.
func (c *Catalog) keepOffers(ctx context.Context, t *Tool) (bool, error) {
	if !t.UsesPersonalLogins() {
		return false, nil
	}

	former, _, err := c.tools.Get(ctx, storage.Read{Consistency: storage.Linearizable}, t.TenantID, t.ID)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	if err != nil || len(former.Offers) == 0 || OpenTool(c.seal, former).personalURL() != t.personalURL() {
		return false, err
	}

	t.Offers = slices.Clone(former.Offers)
	t.LeftOut = slices.Clone(former.LeftOut)
	t.leaveOutUnbound(former)
	return true, nil
}

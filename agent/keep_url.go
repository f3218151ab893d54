package agent

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// destination has the members of a config that decide who gets to see its URL.
type destination struct {
	URL   string
	OAuth struct {
		Issuer   string `json:"issuer"`
		TokenURL string `json:"token_url"`
	}
}

func destinationOf(t *Tool) (d destination) {
	members := membersOf(t.Config)
	_ = json.Unmarshal(members["url"], &d.URL) // values of other types count as missing
	_ = json.Unmarshal(members["oauth"], &d.OAuth)
	return d
}

// keepURL replaces the masks in t's URLs by the stored secrets, unless those would then go elsewhere. Like
// KeepSecrets, it gives by a precondition.
func (c *Catalog) keepURL(ctx context.Context, by *tenancy.Actor, t *Tool) error {
	sent := destinationOf(t)
	masksURL := mask.InURL(sent.URL)
	masksTokenURL := mask.InURL(sent.OAuth.TokenURL)
	if !masksURL && !masksTokenURL {
		return nil
	}

	refusal := errMasked("config.url")
	if !masksURL {
		refusal = errMasked("config.oauth.token_url")
	}

	stored, _, err := c.tools.Get(ctx, storage.Read{Consistency: storage.Linearizable}, by.Auth.TenantID, t.ID)
	if fault.Is(err, fault.NotFound) {
		return refusal
	}
	if err != nil {
		return err
	}

	stored = OpenTool(c.seal, stored)
	if err := CheckOpen(stored); err != nil {
		return err
	}

	before := destinationOf(stored)
	if masksTokenURL {
		address, restored := mask.RestoreURL(sent.OAuth.TokenURL, before.OAuth.TokenURL)
		if !restored {
			return errMasked("config.oauth.token_url")
		}

		sent.OAuth.TokenURL = address
		oauth := withMember(membersOf(t.Config)["oauth"], "token_url", rawjson.Quote(address))
		t.Config = withMember(t.Config, "oauth", oauth)
	}

	if masksURL {
		address, restored := mask.RestoreURL(sent.URL, before.URL)
		if !restored || t.Kind != stored.Kind || sent.OAuth != before.OAuth {
			return refusal
		}
		t.Config = withMember(t.Config, "url", rawjson.Quote(address))
	}

	t.openedFrom = stored.openedFrom
	by.Editions = cmp.Or(by.Editions, tenancy.Edition(stored.UpdatedAt))
	return nil
}

// errMasked refuses a mask at a path of the tool that stands for no stored secret.
func errMasked(path string) error {
	return fault.Invalid("tool."+path,
		"%s must have the real secret in place of %q, because the tool is new, or its kind, host, path, "+
			"secret parameters or authorization server have changed.", path, ShownSecret)
}

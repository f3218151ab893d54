package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// KeepSecrets replaces the members of t's config that are as Redact shows them by the stored
// ones. The rest of the config must be unchanged, so that a caller who doesn't know a secret can't
// have it sent to another server, or with other requests. It gives by a precondition, so that the put
// can't bring back a secret that is replaced meanwhile.
func (c *Catalog) KeepSecrets(ctx context.Context, by *tenancy.Actor, t *Tool) error {
	if !bytes.Contains(t.Config, []byte(maskJSON)) {
		return nil
	}

	found, _, err := c.GetTool(ctx, storage.Read{Consistency: storage.Linearizable}, by.Auth.TenantID, t.ID)
	if fault.Is(err, fault.NotFound) {
		return nil // the put refuses placeholders
	} else if err != nil {
		return err
	}
	if err := CheckOpen(found); err != nil {
		return err
	}

	if err := c.keepURL(ctx, by, t); err != nil {
		return err
	}

	before := *found
	shown, sent := membersOf(shownConfig(&before)), membersOf(t.Config)
	if c.unseal != nil {
		c.unseal(&before)
	}
	stored, config, kept := membersOf(before.Config), maps.Clone(sent), ""
	if oauth := maskClient(stored["oauth"]); oauth != nil { // keepURL has restored token_url
		shown["oauth"] = oauth
	}
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if isSecretMember(t.Kind, name) && strictjson.Equal(sent[name], shown[name]) && !strictjson.Equal(shown[name], stored[name]) {
			if name == "oauth" && found.usesOAuthMember() && bytes.Equal(before.Config, found.Config) {
				return fault.Invalid("tool.config.oauth",
					"The secret in config.oauth must be entered again, because this node can't decrypt it.")
			}
			config[name], kept = stored[name], name
		}
	}
	if kept == "" {
		return nil
	}
	if stored["url"] != nil {
		shown["url"] = stored["url"]
	}
	if sent["oauth"] != nil { // a new secret goes where the former went
		sent["oauth"] = maskClient(sent["oauth"])
	}
	for _, harmless := range []string{
		"signing_secret", "headers", "timeout_ms", "tools", "max_data_classification", "failed_is_crash",
		"share_memory", "stateless", "repeat_message", "region", "per_call_usd", "card_key", "unchecked_body",
	} {
		delete(sent, harmless)
		delete(shown, harmless)
	}
	if t.Kind != before.Kind || !maps.EqualFunc(sent, shown, strictjson.Equal) {
		return fault.Invalid("tool.config."+kept,
			"config.%s must be entered again, because the tool's URL or other connection settings have changed.", kept)
	}
	by.Editions = cmp.Or(by.Editions, tenancy.Edition(found.UpdatedAt))
	t.Config, err = rawjson.Marshal(config)
	return err
}

// noteRepeatedSecrets sets t.openedFrom if a put of t repeats a secret of the stored tool, so that the
// secret is still listed as exposed after the seal key was replaced.
func (c *Catalog) noteRepeatedSecrets(ctx context.Context, tenantID string, t *Tool) {
	sent := secretsOf(t)
	if len(sent) == 0 || c.seal == nil {
		return
	}

	stored, _, err := c.tools.Get(ctx, storage.Read{}, tenantID, t.ID)
	if err != nil { // the tool is new, or the put will fail too
		return
	}

	before := *OpenTool(c.seal, stored)
	if c.unseal != nil {
		c.unseal(&before)
	}

	for name, value := range secretsOf(&before) {
		if sent[name] != nil && strictjson.Equal(sent[name], value) {
			t.openedFrom = before.openedFrom
		}
	}
}

// secretsOf returns the secrets in an open tool's config, by name. All headers count as one secret.
func secretsOf(t *Tool) map[string]json.RawMessage {
	config := membersOf(t.Config)
	secrets := map[string]json.RawMessage{}
	for _, name := range findSecrets(t.Kind, t.Config).names {
		secrets[name] = config[name]
	}

	oauth := membersOf(secrets["oauth"])
	for _, name := range []string{"client_secret", "private_key"} {
		if oauth[name] != nil {
			secrets["oauth."+name] = oauth[name]
		}
	}
	return secrets
}

func membersOf(object json.RawMessage) (members map[string]json.RawMessage) {
	_ = json.Unmarshal(object, &members) // other values have none
	return members
}

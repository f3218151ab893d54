package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/urlkey"
	"github.com/nexixai/agentos/storage"
)

// A sealed tool has masks in its config, so commands can read it without the seal key. Opening it
// restores the config byte for byte, because the approval of a call covers those bytes.

// memberValues are values of an object's members, by their positions. A name may occur twice.
type memberValues map[int]json.RawMessage

// cardPosition is the position under which the URL of a tool's card is sealed.
const cardPosition = -1

// replaceIn returns the object with these values in place of its own.
func (values memberValues) replaceIn(object json.RawMessage) (json.RawMessage, error) {
	out := append(make([]byte, 0, len(object)), '{')
	position := 0

	err := rawjson.EachMember(object, func(name, value []byte) error {
		if position > 0 {
			out = append(out, ',')
		}
		if replacement, ok := values[position]; ok {
			value = replacement
		}
		position++

		out = fmt.Appendf(out, "%s:%s", name, value)
		return nil
	})
	return append(out, '}'), err
}

// plainSecrets describes the members of a config that hold unmasked secrets.
type plainSecrets struct {
	names         []string
	values, masks memberValues
}

func findSecrets(kind string, config json.RawMessage) plainSecrets {
	found := plainSecrets{values: memberValues{}, masks: memberValues{}}
	position := 0

	_ = rawjson.EachMember(config, func(quoted, value []byte) error { // an empty config has no secrets
		name := strictjson.Unquote(quoted)
		masked := maskMember(kind, name, value)
		if masked != nil && !strictjson.Equal(masked, value) {
			found.names = append(found.names, name)
			found.values[position] = value
			found.masks[position] = masked
		}
		position++
		return nil
	})
	return found
}

// NeedsSealing reports whether t has secrets that SealTool would move out of it. t may be sealed in part.
func NeedsSealing(t *Tool) bool {
	return t.Card.hasSecret() || len(findSecrets(t.Kind, t.Config).names) > 0
}

// sealPurpose ties sealed secrets to their tenant and tool.
func sealPurpose(t *Tool) string { return "the secrets of " + t.TenantID + "/" + t.ID }

// SealTool returns the stored form of an open tool. oauthBinding returns Tool.OAuthBinding for an open
// tool, and is nil if no tool uses OAuth.
func SealTool(seal credential.Seal, t *Tool, oauthBinding func(*Tool) string) (*Tool, error) {
	config, err := json.Marshal(t.Config) // as the store would encode it
	if err != nil {
		return nil, err
	}

	sealed := *t
	secrets := findSecrets(t.Kind, config)
	if t.Card.hasSecret() {
		secrets.values[cardPosition] = rawjson.Quote(t.Card.URL)
		sealed.Card = t.Card.masked()
	}

	masksURL := slices.Contains(secrets.names, "url") || urlkey.HasKey(destinationOf(t).OAuth.TokenURL)
	if oauthBinding != nil && masksURL {
		sealed.OAuthBinding = oauthBinding(t)
	}

	plain, err := rawjson.Marshal(secrets.values)
	if err != nil {
		return nil, err
	}

	sealed.openedFrom = nil
	sealed.SealedSecrets, err = credential.Carrying(seal, t.openedFrom).Seal(sealPurpose(t), plain)
	if err != nil {
		return nil, err
	}

	sealed.Config, err = secrets.masks.replaceIn(config)
	return &sealed, err
}

// OpenTool returns a stored tool with its secrets in its config. It returns t itself if that isn't
// sealed, or if seal is nil or can't open it: call CheckOpen before the config is sent anywhere.
func OpenTool(seal credential.Seal, t *Tool) *Tool {
	if t == nil || len(t.SealedSecrets) == 0 || seal == nil {
		return t
	}

	var values memberValues
	plain, err := seal.Open(sealPurpose(t), t.SealedSecrets)
	if err != nil || json.Unmarshal(plain, &values) != nil {
		return t
	}

	opened := *t
	opened.openedFrom = t.SealedSecrets
	opened.SealedSecrets = nil
	opened.OAuthBinding = ""

	// A refresh may have replaced the card since it was sealed.
	var cardURL string
	if json.Unmarshal(values[cardPosition], &cardURL) == nil && t.Card != nil && t.Card.URL == mask.URL(cardURL) {
		opened.Card = t.Card.withURL(cardURL)
	}

	if opened.Config, err = values.replaceIn(t.Config); err != nil {
		return t
	}
	return &opened
}

// CheckOpen returns an error if t, which may be nil, has masks in place of its secrets.
func CheckOpen(t *Tool) error {
	if t == nil || len(t.SealedSecrets) == 0 {
		return nil
	}
	return fault.New(fault.Unavailable,
		"This node can't decrypt the secrets of %s. Restart it with the cluster's --seal-key-file, or put the tool again.",
		t.ID).With("service", "seal")
}

// storedForm seals a tool that is being put, if every member has the seal key. Otherwise package
// toolseal does it later.
func (c *Catalog) storedForm(ctx context.Context, t *Tool) (*Tool, error) {
	if c.seal == nil || !NeedsSealing(t) || !c.maySeal(ctx) {
		return t, nil
	}
	return SealTool(c.seal, t, c.binding)
}

// resealed returns the sealed form of an outside agent with a new card, or nil if its stored secrets can
// stay as they are. t is open.
func (c *Catalog) resealed(ctx context.Context, stored, t *Tool) (*Tool, error) {
	if c.seal == nil || !t.Card.hasSecret() {
		return nil, nil
	}
	if len(stored.SealedSecrets) == 0 && !c.maySeal(ctx) {
		return nil, nil
	}
	return SealTool(c.seal, t, c.binding)
}

// SecretNotices says whether a stored tool's secrets are unencrypted or ignored.
func (c *Catalog) SecretNotices(ctx context.Context, tenantID, toolID string) (notices []string) {
	_ = c.store.View(ctx, storage.Read{}, func(s storage.Snapshot) error { // a tool that isn't stored has none
		t, err := c.commands.Tool(s, tenantID, toolID)
		if err != nil {
			return err
		}

		if t.IgnoresOAuth {
			notices = append(notices, ignoredOAuthNotice)
		}

		if c.maySeal != nil && hasReadableSecrets(t, t.usesOAuthMember()) {
			notices = append(notices, unencryptedNotice)
		}
		return nil
	})
	return notices
}

// PlannedSecretNotices returns what SecretNotices would after a put of t, which is a result of PlanTool.
func (c *Catalog) PlannedSecretNotices(ctx context.Context, t *Tool) []string {
	preparesOAuth := t.usesOAuthMember() || t.isA2A(c.kinds) // a plan fetches no card
	if c.maySeal == nil || !hasReadableSecrets(t, preparesOAuth) {
		return nil
	}

	if c.seal != nil && c.maySeal(ctx) {
		return nil
	}
	return []string{unencryptedNotice}
}

const unencryptedNotice = "The tool's secrets are stored unencrypted, in backups too, until every member of the cluster " +
	"is known to have its seal key."

// usesOAuthMember reports whether a stored tool's config.oauth, if it has one, has passed Options.PrepareTool.
func (t *Tool) usesOAuthMember() bool {
	supported := t.IsServer() || t.Server != "" || t.Card != nil
	return supported && !t.IgnoresOAuth
}

// hasReadableSecrets is NeedsSealing without the OAuth secrets that Options.PrepareTool has encrypted.
func hasReadableSecrets(t *Tool, preparedOAuth bool) bool {
	readable := func(name string) bool { return name != "oauth" || !preparedOAuth }
	return t.Card.hasSecret() || slices.ContainsFunc(findSecrets(t.Kind, t.Config).names, readable)
}

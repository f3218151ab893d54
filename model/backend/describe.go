package backend

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Description is a backend as operators see it, without its key.
type Description struct {
	Name   string `json:"name"`
	Kind   string `json:"kind"`
	URL    string `json:"url"`
	Region string `json:"region,omitempty"`
	// Source is "connected" or, for a backend from this node's settings, "settings".
	Source string `json:"source"`
	// Key says where the key is: "sealed" in the store, in a "file" on each node, from a "command", or "none".
	Key           string              `json:"key"`
	KeyFile       string              `json:"key_file,omitempty"`
	KeyCommand    string              `json:"key_command,omitempty"`
	HeaderNames   []string            `json:"header_names,omitempty"`
	CAPEM         string              `json:"ca_pem,omitempty"`
	IdleTimeoutMS int64               `json:"idle_timeout_ms,omitempty"`
	Settings      map[string]Settings `json:"model_settings"`
	// Models are the models that it serves. Only the gateway knows them.
	Models    []model.Info `json:"models"`
	CreatedAt *time.Time   `json:"created_at,omitempty"`
	UpdatedAt *time.Time   `json:"updated_at,omitempty"`
	// Tenants are those to which the backend belongs. If it is Exclusive, no other tenant can use it.
	Tenants   []string `json:"tenants,omitempty"`
	Exclusive bool     `json:"exclusive,omitempty"`
	// OtherTenants can use it too. Only the answer to a put has them.
	OtherTenants []string `json:"other_tenants,omitempty"`
	// EmbeddingModels are the connected models that embed the memory of a put's tenants, by tenant.
	EmbeddingModels map[string]string `json:"embedding_models,omitempty"`
}

// IsKeyPlace reports whether a text is a value of Description.Key, which says only where the key is.
func IsKeyPlace(key string) bool {
	return slices.Contains([]string{"sealed", "file", "command", "none"}, key)
}

func describe(r *Record) *Description {
	address := r.URL
	if r.SealedURL != nil {
		address = mask.URL(address)
	}

	d := &Description{
		Name: r.Name, Kind: r.Kind, URL: address, Region: r.Region, Source: "connected", Key: "none",
		KeyFile: r.KeyFile, IdleTimeoutMS: r.IdleTimeoutMS,
		Settings: r.Models, Models: []model.Info{}, CreatedAt: &r.CreatedAt, UpdatedAt: &r.UpdatedAt,
		KeyCommand: r.KeyCommand, HeaderNames: r.HeaderNames, CAPEM: r.CAPEM, Tenants: r.Tenants, Exclusive: r.Exclusive,
	}
	switch {
	case r.Key != nil:
		d.Key = "sealed"
	case r.KeyFile != "":
		d.Key = "file"
	case r.KeyCommand != "":
		d.Key = "command"
	}
	if r.CreatedAt.IsZero() {
		d.Source, d.CreatedAt, d.UpdatedAt = "settings", nil, nil
	}
	if d.Settings == nil {
		d.Settings = map[string]Settings{}
	}
	return d
}

// get returns nil if there is no such backend. The result is shared and must not be modified.
func (c *Commands) get(r storage.Reader, name string) (*Record, error) {
	rec, err := c.table.Get(r, "", name)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return rec, err
}

// Get describes one backend, without its models.
func (b *Backends) Get(ctx context.Context, read storage.Read, name string) (d *Description, index uint64, err error) {
	for i := range b.o.Own {
		if b.o.Own[i].Name == name {
			return describe(&b.o.Own[i]), 0, nil
		}
	}
	err = storage.Find(ctx, b.o.Store, read, func(s storage.Snapshot) error {
		index = s.Index()
		rec, err := b.o.Commands.get(s, name)
		if err == nil && rec == nil {
			return notConnected(name)
		}
		if err == nil {
			d = describe(rec)
		}
		return err
	})
	return d, index, err
}

// Disconnect removes a backend, also from the entitlements of tenants. Calls under way go on.
func (b *Backends) Disconnect(ctx context.Context, actor tenancy.Actor, name string) (uint64, error) {
	if err := b.free(name); err != nil {
		return 0, err
	}
	for {
		done, index, err := b.o.Commands.remove.Do(ctx, b.o.Store, id.New(id.Command), removeArgs{By: actor.ForTenant(), Name: name})
		if err != nil {
			return index, err
		}
		if !done.Unfinished {
			b.reach(ctx, index)
			return index, nil
		}
	}
}

// Tier is a tier with the models that serve it.
type Tier struct {
	Tier string `json:"tier"`
	// Set means that an operator has decided on the models. Otherwise each connected backend serves the tier by its first model.
	Set    bool          `json:"set"`
	Models []string      `json:"models"`
	Canary *model.Canary `json:"canary,omitempty"`
	// ChatModels and EmbeddingModels are the models that calls use. Only the API's list has them.
	ChatModels      []string `json:"chat_models,omitzero"`
	EmbeddingModels []string `json:"embedding_models,omitzero"`
	// Edition is the ETag of the settings of all tiers.
	Edition string `json:"-"`
}

// Resolve completes a tier from the models that the backends list.
func (t *Tier) Resolve(listed []model.Info) {
	if !t.Set {
		t.Models = []string{}
		for _, m := range listed {
			if slices.Contains(m.Tiers, t.Tier) && !m.Placeholder {
				t.Models = append(t.Models, m.ID)
			}
		}
	}

	t.ChatModels = t.modelsFor(model.OpChat, listed)
	t.EmbeddingModels = t.modelsFor(model.OpEmbed, listed)
}

// modelsFor returns the tier's models for an operation, or else the placeholders that stand in for them.
// A model that no backend lists counts as a chat model.
func (t *Tier) modelsFor(operation string, listed []model.Info) []string {
	ids := []string{}
	for _, id := range t.Models {
		capabilities := []string{model.OpChat}
		if i := slices.IndexFunc(listed, func(m model.Info) bool { return m.HasID(id) }); i >= 0 {
			capabilities = listed[i].Capabilities
		}
		if slices.Contains(capabilities, operation) {
			ids = append(ids, id)
		}
	}
	if len(ids) > 0 {
		return ids
	}

	for _, m := range listed {
		if m.Placeholder && slices.Contains(m.Tiers, t.Tier) && slices.Contains(m.Capabilities, operation) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Tiers returns all tiers. Models is nil where nothing is set.
func (b *Backends) Tiers(ctx context.Context, read storage.Read) (all []Tier, index uint64, err error) {
	err = b.o.Store.View(ctx, read, func(s storage.Snapshot) error {
		index = s.Index()
		edition, err := tiersEdition(s)
		if err != nil {
			return err
		}

		set, err := tiers(s)
		for _, name := range model.Tiers() {
			canary, err := s.Get(canaryKeys + name)
			if err != nil {
				return err
			}
			models, ok := set[name]
			all = append(all, Tier{Tier: name, Set: ok, Models: models, Canary: decodeCanary(canary), Edition: edition})
		}
		return err
	})
	return all, index, err
}

// SetTier decides which models serve a tier, in the order in which they are tried. Nil models leave that to the node.
// canary may be nil; its default is filled in.
func (b *Backends) SetTier(ctx context.Context, actor tenancy.Actor, tier string, models []string, canary *model.Canary) (uint64, error) {
	if err := ValidTier(tier, models); err != nil {
		return 0, err
	}
	for i, m := range models {
		if backend, _, _ := strings.Cut(m, "/"); !b.has(backend) {
			return 0, fault.Invalid(fmt.Sprintf("tier.models[%d]", i),
				"Cannot add the model %.128q to the tier: its backend was not found; see 'agentos models backends'.", m)
		}
	}
	if canary != nil {
		if err := b.checkCanary(canary, models); err != nil {
			return 0, err
		}
	}
	args := tierArgs{By: actor.ForTenant(), Tier: tier, Models: slices.Clone(models), Canary: canary}
	_, index, err := b.o.Commands.setTier.Do(ctx, b.o.Store, id.New(id.Command), args)
	if err == nil {
		b.reach(ctx, index)
	}
	return index, err
}

// has reports whether this node has a backend with this name.
func (b *Backends) has(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[name] != nil || slices.Contains(b.o.Taken, name)
}

// Kind returns the kind of a backend, or "builtin" for one that is part of the node.
func (b *Backends) Kind(name string) string {
	return cmp.Or((*b.kinds.Load())[name], "builtin")
}

// checkCanary checks the canary of a tier with these models, and fills in its default.
func (b *Backends) checkCanary(c *model.Canary, models []string) error {
	c.By = cmp.Or(c.By, model.CanaryByTenant)
	switch backend, name, _ := strings.Cut(c.Model, "/"); {
	case c.Percent < 1 || c.Percent > 100:
		return fault.Invalid("tier.canary.percent", "canary.percent must be an integer from 1 to 100.")
	case c.By != model.CanaryByTenant && c.By != model.CanaryByAgent:
		return fault.Invalid("tier.canary.by", "canary.by must be \"tenant\" or \"agent\".")
	case name == "":
		return fault.Invalid("tier.canary.model", "canary.model must have the form BACKEND/MODEL, such as openai/gpt-4o.")
	case !b.has(backend):
		return fault.Invalid("tier.canary.model",
			"Cannot add the model %.128q to the tier: its backend was not found; see 'agentos models backends'.", c.Model)
	case len(models) == 0:
		return fault.Invalid("tier.models", "tier.canary requires at least one model in tier.models.")
	}
	return nil
}

// decodeCanary returns a stored canary. A missing or unreadable one is nil.
func decodeCanary(raw []byte) (c *model.Canary) {
	if json.Unmarshal(raw, &c) != nil {
		return nil
	}
	return c
}

package models

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/model/provider/builtin"
)

func modelsTierCommand(a *cli.App) *cobra.Command {
	var automatic bool
	var canary client.Canary
	cmd := &cobra.Command{
		Use:   "tier [TIER [MODEL,...]]",
		Short: "Show or set which models serve the tiers",
		Long: `Show or set which models serve the tiers. The models are tried in the given order: the next one answers when one
fails. Until they are set, each connected backend serves every tier with one model. Tiers are cluster-wide: a change
applies to all tenants, and is refused with --tenant.

A canary is tried first for the chat calls of a percentage of the tenants or agents. It ends with --canary "", or when
the tier's models include it.`,
		Example: `  agentos models tier
  agentos models tier fast local/qwen3,openai/gpt-4o-mini
  agentos models tier fast local/qwen3 --canary openai/gpt-4o-mini --percent 10
  agentos models tier fast --automatic`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 2 || len(args) == 0 && automatic || len(args) == 2 && automatic {
				return cli.UsageError("%s: the arguments must be TIER MODEL[,MODEL...] or TIER --automatic", cmd.CommandPath())
			}
			if len(args) == 0 || automatic {
				return cli.RefuseFlags(cmd, "requires a tier whose models are set", "canary", "percent", "by")
			}
			return nil
		},
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			edits := len(args) == 2 || edit.Given(cmd, "canary", "percent", "by")
			changes := edits || automatic
			if a.Tenant != "" && changes {
				return cli.UsageError("tiers are cluster-wide, so this change would affect all tenants, not only %s; to choose "+
					"a model for one tenant, set model_ref in its agents", cli.Escape(a.Tenant))
			}
			switch {
			case automatic:
				if err := c.DeleteTier(cmd.Context(), args[0]); err != nil {
					return err
				}
				return a.PrintDone("automatic", args[0])
			case edits:
				return setTier(a, cmd, c, args, canary)
			}
			all, err := c.Tiers().Page(cmd.Context(), "", 0)
			if err != nil {
				return err
			}
			return a.PrintResponse(c, func(table *cli.Table) {
				table.Layout = cli.Layout{Optional: []string{"selection"}, Below: []string{"models", "embedding models"}}
				for _, t := range all.Items {
					if len(args) == 0 || args[0] == t.Tier {
						models := strings.Join(t.ChatModels, ", ") + describeCanary(t.Canary)
						if models == "" && table.OnTerminal() { // an empty column would be left out
							models = "none connected"
						}
						table.Row(t.Tier, models, chooser(t), strings.Join(t.EmbeddingModels, ", "))
					}
				}
			}, "tier", "models", "selection", "embedding models")
		}),
	}
	cmd.Flags().BoolVar(&automatic, "automatic", false, "return to automatic model selection")
	cmd.Flags().StringVar(&canary.Model, "canary", "", "model to try first for a share of the chat calls")
	cmd.Flags().IntVar(&canary.Percent, "percent", 0, "the canary's share, 1 to 100")
	cmd.Flags().StringVar(&canary.By, "by", "", "split the canary's share by tenant or agent; by tenant by default")
	return edit.Command(cmd)
}

// getTier returns one tier. An unknown one is empty, and its put says why.
func getTier(ctx context.Context, c *cli.Conn, name string) (*client.Tier, error) {
	for t, err := range c.Tiers().All(ctx) {
		if err != nil || t.Tier == name {
			return &t, err
		}
	}
	return new(client.Tier), nil
}

// editCanary returns the canary that the flags make of stored, or nil. models are the tier's new models.
func editCanary(cmd *cobra.Command, stored *client.Canary, given client.Canary, models []string) (*client.Canary, error) {
	canary := *cmp.Or(stored, new(client.Canary))
	if slices.Contains(models, canary.Model) && !edit.Given(cmd, "percent", "by") { // it is promoted
		canary.Model = ""
	}

	edit.Set(cmd, "canary", &canary.Model, given.Model)
	edit.Set(cmd, "percent", &canary.Percent, given.Percent)
	edit.Set(cmd, "by", &canary.By, given.By)

	switch {
	case canary.Model == "" && given == client.Canary{}:
		return nil, nil
	case canary.Model == "":
		return nil, cli.UsageError("--canary is required: specify the model to test")
	case stored == nil && !edit.Given(cmd, "percent"):
		return nil, cli.UsageError("--percent is required: specify the canary model's share of traffic, from 1 to 100")
	}
	return &canary, nil
}

// setTier edits the tier args[0]. args[1], if there is one, has its models.
func setTier(a *cli.App, cmd *cobra.Command, c *cli.Conn, args []string, given client.Canary) error {
	ctx := cmd.Context()
	read := func() (*client.Tier, error) { return getTier(ctx, c, args[0]) }

	var before *client.Tier
	t, err := edit.Object(c, read, func(conditional *client.Client, stored *client.Tier) (*client.Tier, error) {
		before = cmp.Or(stored, new(client.Tier))
		models := before.Models
		if len(args) == 2 {
			models = strings.Split(strings.ReplaceAll(args[1], " ", ""), ",")
		} else if !before.Set {
			return nil, cli.UsageError("--canary requires a tier and its models as arguments (example: agentos models tier fast " +
				"local/qwen3 --canary MODEL --percent 10)")
		}

		added := slices.DeleteFunc(slices.Clone(models), func(m string) bool { return slices.Contains(before.Models, m) })
		canary, err := editCanary(cmd, before.Canary, given, added)
		if err != nil {
			return nil, err
		}
		return conditional.PutTierWithCanary(ctx, args[0], models, canary)
	})
	if err != nil {
		return err
	}

	if !before.Set { // the list leaves out the built-in model, which embeds while no other does
		before.Models = append(before.Models, builtin.Name+"/"+builtin.Embed)
	}
	all := client.Tier{Models: t.Models}
	if t.Canary != nil {
		all.Models = append(slices.Clip(t.Models), t.Canary.Model)
	}
	aside := c.Concurrent(new(client.Answer)) // leaves the response that is printed
	warnOfTier(ctx, a, aside, &all)
	warnOfLostOperations(ctx, a, aside, before.Models, t)
	return a.PrintResponse(c, func(table *cli.Table) { table.Row(t.Tier, strings.Join(t.Models, ",")+describeCanary(t.Canary)) })
}

func describeCanary(c *client.Canary) string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("; canary %s for %d%% by %s", c.Model, c.Percent, c.By)
}

func chooser(t client.Tier) string {
	if t.Set {
		return "manual"
	}
	return "automatic"
}

// warnOfTier warns of models that their backends don't list. They are only warnings, because a server may get a model later.
func warnOfTier(ctx context.Context, a *cli.App, c *client.Client, t *client.Tier) {
	warned := map[string]bool{} // by backend
	for _, id := range t.Models {
		name, _, _ := strings.Cut(id, "/")
		b, err := c.GetBackend(ctx, name)
		if err == nil && len(b.Tenants) > 0 && !warned[name] {
			format := "warning: backend %s belongs to %s, but may receive other tenants' prompts through this tier"
			if warned[name] = true; b.Exclusive {
				format = "warning: the backend %s is exclusive, so it serves the tier only for %s"
			}
			a.Say(format, cli.Escape(name), cli.Escape(strings.Join(b.Tenants, ", ")))
		}
		if err != nil || len(b.Models) == 0 || slices.ContainsFunc(b.Models, func(m client.Model) bool { return m.ID == id || m.ID == id+":latest" }) {
			continue // it is there, or nothing is known
		}
		a.Say("warning: backend %s doesn't list model %s, so the tier won't use that model (agentos models get %s)",
			cli.Escape(name), cli.Escape(id), cli.Escape(name))
	}
}

// warnOfLostOperations warns if a tier had a model for chat or for embeddings, and now has none.
func warnOfLostOperations(ctx context.Context, a *cli.App, c *client.Client, before []string, t *client.Tier) {
	capabilities := make(map[string][]string)
	for m := range c.Models().All(ctx) { // only this list has the built-in models
		capabilities[m.ID] = m.Capabilities
	}
	for _, id := range slices.Concat(before, t.Models) {
		name, _, _ := strings.Cut(id, "/")
		if b, err := c.GetBackend(ctx, name); err == nil {
			for _, m := range b.Models {
				capabilities[strings.TrimSuffix(m.ID, ":latest")] = m.Capabilities
			}
		}
	}
	for _, operation := range []string{"chat", "embed"} {
		can := func(id string) bool {
			return slices.Contains(capabilities[strings.TrimSuffix(id, ":latest")], operation)
		}
		if i := slices.IndexFunc(before, can); i >= 0 && !slices.ContainsFunc(t.Models, can) {
			a.Say("warning: the tier no longer has a model for %s calls; to add a model: agentos models tier %s %s",
				operation, cli.ShellQuote(t.Tier), cli.ShellQuote(strings.Join(t.Models, ",")+","+before[i]))
		}
	}
}

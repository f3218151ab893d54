package models

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
)

// backendCommands returns the commands for model servers.
func backendCommands(a *cli.App) []*cobra.Command {
	const id = "one backend name"
	backends := cli.Resource[client.ConnectedBackend]{Argument: id, ReadRole: cli.RolePlatformAdmin, Rows: backendRows}
	list := cli.Listing[client.Backend]{
		Role: cli.RolePlatformAdmin, Plural: "backends", From: (*client.Client).Backends,
		Heads:  []string{"backend", "kind", "state"},
		Layout: cli.Layout{Below: []string{"state"}},
		Row: func(t *cli.Table, b client.Backend) {
			state := "healthy"
			if !b.Healthy {
				state = "unavailable. " + b.Reason
			} else if b.Reason != "" {
				state = "healthy. " + b.Reason
			}
			t.Row(b.Name, b.Kind, state)
		},
	}
	return []*cobra.Command{
		modelsConnectCommand(a),
		list.Command(a, &cobra.Command{Use: "backends", Short: "List the model backends and their health", Example: "  agentos models backends"}),
		backends.Get(a, &cobra.Command{
			Use: "get NAME", Short: "Show a connected model backend, with its models", Example: "  agentos models get local",
		}, (*client.Client).GetBackend),
		a.NameDependents(a.ActionCommand(&cobra.Command{
			Use:   "delete NAME",
			Short: "Disconnect a model backend; calls in progress continue", Example: "  agentos models delete local",
		}, cli.RolePlatformAdmin, id, "disconnected", (*client.Client).DeleteBackend), "model", cli.RolePlatformAdmin, cli.RoleTenantAdmin),
	}
}

func modelsConnectCommand(a *cli.App) *cobra.Command {
	var f backendFlags
	cmd := &cobra.Command{
		Use:   "put NAME",
		Short: "Connect a model server, or change its settings",
		Long: `Connect a model server, or change its settings. All nodes use it at once. The node first lists the
server's models, and stores nothing if the server doesn't respond. The tenant of your API key may then use the models,
or the tenants that --tenant names, with commas between them. A new backend with --tenant serves only those tenants, and a
later --tenant adds to them. A backend without --tenant is shared by all tenants that are entitled to it.

NAME becomes the prefix of the models' names. If NAME is one of the kinds below, --kind can be left out, and most kinds
have a default URL. Here --key-file is the model server's API key; the key for the node comes from AGENTOS_KEY_FILE or
from the deployment.
Kinds: ` + strings.Join(backend.Kinds(), ", ") + `.`,
		Example: `  agentos models put openai --key-file openai.key
  agentos models put local --kind vllm --url http://127.0.0.1:8000/v1
  agentos models put work --kind azure --url https://NAME.openai.azure.com/openai/v1 --key-file azure.key`,
		Args: cli.ExactArgs(1, "a name for the backend"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.read(a, cmd); err != nil {
				return err
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error { return putBackend(a, cmd, c, args[0], &f) })
		},
	}
	f.add(cmd)
	return edit.Command(cmd)
}

// putBackend stores a backend, and says who can use it and for what.
func putBackend(a *cli.App, cmd *cobra.Command, c *cli.Conn, name string, f *backendFlags) error {
	var tenants []string
	if a.Tenant != "" {
		tenants = strings.Split(a.Tenant, ",")
	}

	var namesServer bool
	read := func() (*client.ConnectedBackend, error) { return c.GetBackend(cmd.Context(), name) }
	got, err := edit.Object(c, read, func(conditional *client.Client, stored *client.ConnectedBackend) (*client.ConnectedBackend, error) {
		b := f.apply(cmd, stored)
		namesServer = stored != nil || b.Kind != "" || b.URL != ""
		return conditional.PutBackend(cmd.Context(), name, b, tenants)
	})
	if fault.Is(err, fault.InvalidRequest) && !namesServer && !slices.Contains(backend.Kinds(), name) {
		return cli.Fail(cli.ExitUsage, fmt.Errorf("%s is not a known provider; specify the model server with --url", name),
			cmd.CommandPath()+" "+name+" --url http://127.0.0.1:8000/v1")
	}
	if f := fault.Of(err); err != nil && f.Details["service"] == name {
		hint := "start the model server, or correct --url"
		if f.Details["reason"] == "not_ready" {
			hint = "the server is running; retry later"
		}
		return cli.Fail(cli.ExitUnreachable, err, hint)
	}
	if err == nil {
		err = a.PrintResponse(c, func(t *cli.Table) { backendRows(t, got) })
	}
	switch {
	case err != nil:
		return err
	case len(got.OtherTenants) > 0:
		a.Say("other tenants can also use this backend: %s; to restrict it, use --tenant with --exclusive",
			cli.Escape(fault.Enumerate(got.OtherTenants)))
	}
	sayEmbedding(a, got)
	return sayTiers(cmd.Context(), a, c, got)
}

// sayEmbedding says which models get the memory of the tenants of a put.
func sayEmbedding(a *cli.App, b *client.ConnectedBackend) {
	for _, tenantID := range slices.Sorted(maps.Keys(b.EmbeddingModels)) {
		a.Say("the memory of %s is embedded by %s", cli.Escape(tenantID), cli.Escape(b.EmbeddingModels[tenantID]))
	}
	embeds := func(m client.Model) bool { return slices.Contains(m.Capabilities, "embed") }
	if i := slices.IndexFunc(b.Models, embeds); i >= 0 && len(b.EmbeddingModels) == 0 {
		a.Say("memory is embedded by the built-in model; to use %s, add it to a tier", cli.Escape(b.Models[i].ID))
	}
}

// sayTiers says which models answer agents that name a tier.
func sayTiers(ctx context.Context, a *cli.App, c *cli.Conn, b *client.ConnectedBackend) error {
	all, err := c.Tiers().Page(ctx, "", 0)
	if err != nil {
		return err
	}
	first := func(t client.Tier) string { return append(t.ChatModels, "")[0] }
	same := !slices.ContainsFunc(all.Items, func(t client.Tier) bool { return first(t) != first(all.Items[0]) })
	m, owned := first(all.Items[0]), len(b.Tenants) > 0
	if name, _, _ := strings.Cut(m, "/"); name == b.Name {
		owned = false
	} else if serving, err := c.GetBackend(ctx, name); err == nil && len(serving.Tenants) > 0 {
		owned = true
	}
	if owned {
		a.Say("a tenant's own backends are preferred unless a tier is set; agentos models tier shows the tiers")
	} else if same && m != "" {
		a.Say("agents that specify a tier use %s; agentos models tier changes the tiers for all tenants",
			cli.Escape(m))
	} else if !same {
		a.Say("agentos models tier shows the models in each tier")
	}
	return nil
}

func backendRows(t *cli.Table, b *client.ConnectedBackend) {
	t.Row("backend", b.Name)
	t.Row("kind", b.Kind)
	t.Row("url", b.URL)
	if b.Region != "" {
		t.Row("region", b.Region)
	}
	credentialRows(t, b)
	if b.Exclusive {
		t.Row("exclusive to", b.Tenants)
	} else if len(b.Tenants) > 0 {
		t.Row("belongs to", b.Tenants)
	}
	if b.Source == "settings" {
		t.Row("source", "node settings")
	}
	for _, name := range slices.Sorted(maps.Keys(b.ModelSettings)) {
		if extra := b.ModelSettings[name].ExtraBody; len(extra) > 0 {
			t.Row("extra body", name+": "+string(extra))
		}
	}
	const most = 20
	for i, m := range b.Models {
		if i == most {
			t.Row("", fmt.Sprintf("and %d more; agentos models list shows them", len(b.Models)-most))
			break
		}
		t.Row("model", modelLine(m))
	}
	if len(b.Models) == 0 {
		t.Row("models", "none yet")
	}
}

// modelLine describes a model in one line.
func modelLine(m client.Model) string {
	parts := []string{m.ID}
	if m.ContextWindowTokens > 0 {
		parts = append(parts, fmt.Sprintf("context %d", m.ContextWindowTokens))
	}
	if len(m.Tiers) > 0 {
		parts = append(parts, "serves "+strings.Join(m.Tiers, ", "))
	}
	if lacksTools(m) {
		parts = append(parts, "no tools")
	}
	if m.Unpriced {
		parts = append(parts, "no price")
	}
	return strings.Join(parts, "; ")
}

// lacksTools reports whether a model is known to be unable to call tools.
func lacksTools(m client.Model) bool { return slices.Contains(m.UnsupportedInputs, "tools") }

func modelsTestCommand(a *cli.App) *cobra.Command {
	var model string
	cmd := &cobra.Command{
		Use:   "test NAME",
		Short: "Check that a model of a backend answers",
		Long: `Ask a backend's model for a one-word answer. Unlike listing the models, this checks that the API key is
valid for calls, that the account has credit, and that the model works. It costs a few tokens, which are charged to no
tenant. The call is streamed and has the same output limit as a run's, so it fails when runs would.`,
		Example: "  agentos models test local\n  agentos models test openai --model gpt-4o",
		Args:    cli.ExactArgs(1, "one backend name"),
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			r, err := c.TestBackend(cmd.Context(), args[0], strings.TrimPrefix(model, args[0]+"/"))
			if err != nil {
				return err
			}
			if err := a.PrintResponse(c, func(t *cli.Table) {
				t.Row("backend", r.Name)
				t.Row("model", r.Model)
				t.Row("latency", fmt.Sprintf("%d ms", r.LatencyMS))
			}); err != nil {
				return err
			}
			if !r.Healthy {
				return fmt.Errorf("the test call to the model failed: %s", cli.Escape(r.Reason))
			}
			a.Say("the model is healthy")
			return nil
		}),
	}
	cmd.Flags().StringVar(&model, "model", "", "the model to call; the first chat model when left out, or else the first embedding model")
	return cmd
}

// credentialRows shows where a backend's key comes from, and its headers and CA.
func credentialRows(t *cli.Table, b *client.ConnectedBackend) {
	switch b.Key {
	case "file":
		t.Row("key", "in "+b.KeyFile+" on each node")
	case "command":
		t.Row("key", "from the command "+b.KeyCommand+" of each node")
	default:
		t.Row("key", b.Key)
	}
	if len(b.HeaderNames) > 0 {
		t.Row("headers", b.HeaderNames)
	}
	if b.CAPEM != "" {
		t.Row("ca", "private")
	}
}

package models

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{modelsCommand(a), policyCommand(a), usageCommand(a), budgetsCommand(a)}
}

func modelsCommand(a *cli.App) *cobra.Command {
	list := modelsListCommand(a)
	cmd := cli.Group(
		&cobra.Command{
			Use: "models", Short: "Connect model servers, list models and call them",
			Example: "  agentos models put openai --key-file openai.key\n  agentos models list\n  agentos models chat --text hello",
			RunE:    list.RunE, // a bare "models" lists them
		},
		list, modelsChatCommand(a), modelsPricesCommand(a), modelsTestCommand(a), modelsTierCommand(a),
	)
	cmd.AddCommand(backendCommands(a)...)
	cmd.Args = cli.NoArgs
	return cmd
}

func modelsListCommand(a *cli.App) *cobra.Command {
	var unpriced, toolless []string
	exchanged := map[string]string{} // the retired models, by their successors
	list := cli.Listing[client.Model]{
		Role: cli.RoleUser, Plural: "models", From: (*client.Client).Models,
		Heads:  []string{"model", "backend", "capabilities", "context", "tiers"},
		Layout: cli.Layout{Optional: []string{"backend", "capabilities", "context"}},
		Row: func(t *cli.Table, m client.Model) {
			window := "-" // unknown for the models of some servers
			if m.ContextWindowTokens > 0 {
				window = fmt.Sprint(m.ContextWindowTokens)
			}
			capabilities := m.Capabilities
			if lacksTools(m) {
				capabilities = append(slices.Clip(capabilities), "no tools")
			}
			t.Row(m.ID, m.Provider, capabilities, window, m.Tiers)
			if m.Unpriced && !slices.Contains(unpriced, cli.Escape(m.ID)) {
				unpriced = append(unpriced, cli.Escape(m.ID))
			}
			if m.Replaces != "" {
				exchanged[cli.Escape(m.ID)] = cli.Escape(m.Replaces)
			}
			if lacksTools(m) && !slices.Contains(toolless, cli.Escape(m.ID)) {
				toolless = append(toolless, cli.Escape(m.ID))
			}
		},
		Footer: func() {
			for _, successor := range slices.Sorted(maps.Keys(exchanged)) {
				a.Say("%s is retired, so %s serves the automatic tiers in its place; "+
					"a platform administrator can choose another model with 'models tier'.", exchanged[successor], successor)
			}
			if len(toolless) > 0 {
				a.Say("warning: %s can't call tools, which agents with tools need.", strings.Join(toolless, ", "))
			}
			if len(unpriced) > 0 {
				a.Say("warning: No price is known for %s. Calls are charged by the model that their response names "+
					"(at OpenRouter, by the reported cost), or else the default price.", strings.Join(unpriced, ", "))
			}
		},
	}
	return &cobra.Command{
		Use: "list", Short: "List the models that the tenant may use", Example: "  agentos models list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return list.ShowAll(cmd.Context(), a)
		},
	}
}

func modelsChatCommand(a *cli.App) *cobra.Command {
	var req client.ChatRequest
	var text, system string
	cmd := &cobra.Command{
		Use:   "chat --text TEXT",
		Short: "Send one message to a model, under the tenant's policy and budget",
		Long: `Send one message to a model, under the tenant's policy and budget. The answer is printed as it arrives, or with JSON
output once it is complete.`,
		Example: `  agentos models chat --text "hello"
  cat question.txt | agentos models chat --model tier:balanced --text -`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := a.ReadTextFlag(cmd, text)
			if err != nil {
				return err
			}
			if system != "" {
				req.Messages = append(req.Messages, client.Message{Role: "system", Content: system})
			}
			req.Messages = append(req.Messages, client.Message{Role: "user", Content: text})
			return a.WithConn(cli.RoleUser, func(c *cli.Conn) error { return chat(a, cmd, c, req) })
		},
	}
	cmd.Flags().StringVar(&req.Model, "model", "tier:fast", "tier:fast, tier:balanced, tier:premium, or a model's id")
	cmd.Flags().StringVar(&text, "text", "", "the message; - reads standard input")
	cmd.Flags().StringVar(&system, "system", "", "system prompt")
	cmd.Flags().IntVar(&req.MaxTokens, "max-tokens", 0, "maximum number of tokens in the answer")
	return cmd
}

func chat(a *cli.App, cmd *cobra.Command, c *cli.Conn, req client.ChatRequest) error {
	if a.Output == "json" {
		if _, err := c.Chat(cmd.Context(), req); err != nil {
			return err
		}
		return a.PrintJSON(c.Body())
	}
	var last client.ChatAnswer // the last part, with usage, route and policy outcome
	begun := false
	for piece, err := range c.ChatStream(cmd.Context(), req) {
		if err != nil {
			if begun {
				fmt.Fprintln(a.Out)
			}
			return err
		}
		for _, choice := range piece.Choices {
			begun = begun || choice.Delta.Content != ""
			if _, err := fmt.Fprint(a.Out, cli.EscapeAnswer(choice.Delta.Content)); err != nil {
				return err
			}
		}
		if piece.Usage != nil {
			last = *piece
		}
	}
	fmt.Fprintln(a.Out)
	if last.Route != nil && last.PolicyOutcome != nil {
		a.Say("%s/%s, %d tokens, policy %s", cli.Escape(last.Route.Backend), cli.Escape(last.Route.Model), last.Usage.TotalTokens, cli.Escape(last.PolicyOutcome.Decision))
	}
	return nil
}

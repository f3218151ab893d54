package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// ModelsCommands returns the top-level commands of this group.
func ModelsCommands(a *App) []*cobra.Command {
	return []*cobra.Command{modelsCommand(a), policyCommand(a), usageCommand(a)}
}

func modelsCommand(a *App) *cobra.Command {
	list := modelsListCommand(a)
	cmd := Group(
		&cobra.Command{
			Use: "models", Short: "Connect model servers, list models and call them",
			Example: "  agentos models connect openai --key-file openai.key\n  agentos models list\n  agentos models chat --text hello",
			RunE:    list.RunE, // a bare "models" lists them
		},
		list, modelsChatCommand(a), modelsPricesCommand(a), modelsTestCommand(a), modelsTierCommand(a),
	)
	cmd.AddCommand(backendCommands(a)...)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return UsageError("%s has no command %q", cmd.CommandPath(), args[0])
		}
		return nil
	}
	return cmd
}

func modelsListCommand(a *App) *cobra.Command {
	var unpriced []string
	list := Listing[client.Model]{
		Role: RoleUser, Plural: "models", From: (*client.Client).Models,
		Heads:  []string{"model", "backend", "can", "context", "tiers"},
		Layout: Layout{Optional: []string{"backend", "can", "context"}},
		Row: func(t *Table, m client.Model) {
			window := "-" // unknown for the models of some servers
			if m.ContextWindowTokens > 0 {
				window = fmt.Sprint(m.ContextWindowTokens)
			}
			t.Row(m.ID, m.Provider, m.Capabilities, window, m.Tiers)
			if m.Unpriced && !slices.Contains(unpriced, Escape(m.ID)) {
				unpriced = append(unpriced, Escape(m.ID))
			}
		},
		Footer: func() {
			if len(unpriced) > 0 {
				a.Say("warning: No price is known for %s. Calls are charged the default price.", strings.Join(unpriced, ", "))
			}
		},
	}
	return &cobra.Command{
		Use: "list", Short: "List the models that the tenant may use", Example: "  agentos models list", Args: NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return list.ShowAll(cmd.Context(), a)
		},
	}
}

func modelsChatCommand(a *App) *cobra.Command {
	var req client.ChatRequest
	var text, system string
	cmd := &cobra.Command{
		Use:   "chat --text TEXT",
		Short: "Send one message to a model, under the tenant's policy and budget",
		Long: `Send one message to a model, under the tenant's policy and budget. The answer is printed as it arrives, or with JSON
output once it is complete.`,
		Example: `  agentos models chat --text "hello"
  cat question.txt | agentos models chat --model tier:balanced --text -`,
		Args: NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := a.ReadTextFlag(cmd, text)
			if err != nil {
				return err
			}
			if system != "" {
				req.Messages = append(req.Messages, client.Message{Role: "system", Content: system})
			}
			req.Messages = append(req.Messages, client.Message{Role: "user", Content: text})
			return a.WithConn(RoleUser, func(c *Conn) error { return chat(a, cmd, c, req) })
		},
	}
	cmd.Flags().StringVar(&req.Model, "model", "tier:fast", "tier:fast, tier:balanced, tier:premium, or a model's id")
	cmd.Flags().StringVar(&text, "text", "", "the message; - reads standard input")
	cmd.Flags().StringVar(&system, "system", "", "system prompt")
	cmd.Flags().IntVar(&req.MaxTokens, "max-tokens", 0, "maximum number of tokens in the answer")
	return cmd
}

func chat(a *App, cmd *cobra.Command, c *Conn, req client.ChatRequest) error {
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
			if _, err := fmt.Fprint(a.Out, EscapeLines(choice.Delta.Content)); err != nil {
				return err
			}
		}
		if piece.Usage != nil {
			last = *piece
		}
	}
	fmt.Fprintln(a.Out)
	if last.Route != nil && last.PolicyOutcome != nil {
		a.Say("%s/%s, %d tokens, policy %s", Escape(last.Route.Backend), Escape(last.Route.Model), last.Usage.TotalTokens, Escape(last.PolicyOutcome.Decision))
	}
	return nil
}

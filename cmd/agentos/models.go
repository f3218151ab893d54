package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// modelsCommands returns the top-level commands of this group.
func modelsCommands(a *app) []*cobra.Command {
	return []*cobra.Command{a.modelsCommand(), a.policyCommand(), a.usageCommand()}
}

func (a *app) modelsCommand() *cobra.Command {
	list := a.modelsListCommand()
	cmd := group(
		&cobra.Command{
			Use: "models", Short: "Connect model servers, list models and call them",
			Example: "  agentos models connect openai --key-file openai.key\n  agentos models list\n  agentos models chat --text hello",
			RunE:    list.RunE, // a bare "models" lists them
		},
		list, a.modelsChatCommand(), a.modelsPricesCommand(), a.modelsTestCommand(), a.modelsTierCommand(),
	)
	cmd.AddCommand(a.backendCommands()...)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return usage("%s has no command %q", cmd.CommandPath(), args[0])
		}
		return nil
	}
	return cmd
}

func (a *app) modelsListCommand() *cobra.Command {
	var unpriced []string
	list := listing[client.Model]{
		role: roleUser, plural: "models", from: (*client.Client).Models,
		heads:  []string{"model", "backend", "can", "context", "tiers"},
		narrow: narrow{leave: []string{"backend", "can", "context"}},
		row: func(t *table, m client.Model) {
			window := "-" // unknown for the models of some servers
			if m.ContextWindowTokens > 0 {
				window = fmt.Sprint(m.ContextWindowTokens)
			}
			t.row(m.ID, m.Provider, m.Capabilities, window, m.Tiers)
			if m.Unpriced && !slices.Contains(unpriced, plain(m.ID)) {
				unpriced = append(unpriced, plain(m.ID))
			}
		},
		end: func() {
			if len(unpriced) > 0 {
				a.say("warning: No price is known for %s. Calls are charged the default price.", strings.Join(unpriced, ", "))
			}
		},
	}
	return &cobra.Command{
		Use: "list", Short: "List the models that the tenant may use", Example: "  agentos models list", Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return list.showAll(cmd.Context(), a)
		},
	}
}

func (a *app) modelsChatCommand() *cobra.Command {
	var req client.ChatRequest
	var text, system string
	cmd := &cobra.Command{
		Use:   "chat --text TEXT",
		Short: "Send one message to a model, under the tenant's policy and budget",
		Long: `Send one message to a model, under the tenant's policy and budget. The answer is printed as it arrives, or with JSON
output once it is complete.`,
		Example: `  agentos models chat --text "hello"
  cat question.txt | agentos models chat --model tier:balanced --text -`,
		Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := a.textFlag(cmd, text)
			if err != nil {
				return err
			}
			if system != "" {
				req.Messages = append(req.Messages, client.Message{Role: "system", Content: system})
			}
			req.Messages = append(req.Messages, client.Message{Role: "user", Content: text})
			return a.with(roleUser, func(c *conn) error { return a.chat(cmd, c, req) })
		},
	}
	cmd.Flags().StringVar(&req.Model, "model", "tier:fast", "tier:fast, tier:balanced, tier:premium, or a model's id")
	cmd.Flags().StringVar(&text, "text", "", "the message; - reads standard input")
	cmd.Flags().StringVar(&system, "system", "", "system prompt")
	cmd.Flags().IntVar(&req.MaxTokens, "max-tokens", 0, "maximum number of tokens in the answer")
	return cmd
}

func (a *app) chat(cmd *cobra.Command, c *conn, req client.ChatRequest) error {
	if a.output == "json" {
		if _, err := c.Chat(cmd.Context(), req); err != nil {
			return err
		}
		return a.json(c.body())
	}
	var last client.ChatAnswer // the last part, with usage, route and policy outcome
	begun := false
	for piece, err := range c.ChatStream(cmd.Context(), req) {
		if err != nil {
			if begun {
				fmt.Fprintln(a.out)
			}
			return err
		}
		for _, choice := range piece.Choices {
			begun = begun || choice.Delta.Content != ""
			if _, err := fmt.Fprint(a.out, lines(choice.Delta.Content)); err != nil {
				return err
			}
		}
		if piece.Usage != nil {
			last = *piece
		}
	}
	fmt.Fprintln(a.out)
	if last.Route != nil && last.PolicyOutcome != nil {
		a.say("%s/%s, %d tokens, policy %s", plain(last.Route.Backend), plain(last.Route.Model), last.Usage.TotalTokens, plain(last.PolicyOutcome.Decision))
	}
	return nil
}

package main

import (
	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) runsContextCommand() *cobra.Command {
	messages := resource[client.RunMessages]{id: "one run id", read: roleUser, print: contextRows}
	return messages.get(a, &cobra.Command{
		Use: "context RUN", Short: "Show the messages that a run's model gets", Example: "  agentos runs context run_01J...",
		Long: `Show what a run's model got with its latest answered call, after policy and trimming, and what was left out. The
messages that came after that call follow. The agent's instructions are not shown.`,
	}, (*client.Client).RunMessages)
}

func contextRows(t *table, h *client.RunMessages) {
	for _, phrase := range h.Omissions() {
		t.row("left out", phrase)
	}
	if h.LeftOut.Summarized {
		t.row("summarised", "the first message is a summary of earlier runs and steps that are left out")
	}
	for _, m := range h.Messages {
		if m.Content != "" {
			t.row(m.Role, m.Content)
		}
		for _, f := range m.Files {
			t.row(m.Role, "with "+f.ID)
		}
		for _, call := range m.ToolCalls {
			t.row(m.Role, "calls "+call.ToolID+" "+string(call.Arguments))
		}
	}
}

func (a *app) runsForgetCommand() *cobra.Command {
	return &cobra.Command{
		Use: "forget CONVERSATION", Short: "Delete a conversation's history", Example: "  agentos runs forget case-4711", Args: exactly(1, "one conversation id"),
		Long: `Delete a conversation's history. The next run with its id starts a new conversation. The earlier runs
are kept.`,
		RunE: a.connected(roleUser, func(cmd *cobra.Command, c *conn, args []string) error {
			if err := c.DeleteConversation(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.say("forgot the conversation %s", args[0])
			return nil
		}),
	}
}

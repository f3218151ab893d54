package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

func conversationsCommand(a *cli.App) *cobra.Command {
	assembled := false // the messages come from several responses
	conversations := cli.Resource[client.RunMessages]{
		Argument: "one conversation id", ReadRole: cli.RoleUser, WriteRole: cli.RoleUser,
		Printer: func(_ context.Context, c *cli.Conn, m *client.RunMessages) error {
			if assembled && a.Output == "json" {
				return a.PrintJSON(map[string]*client.RunMessages{"context": m})
			}
			return a.PrintResponse(c, func(t *cli.Table) { contextRows(t, m) })
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "conversations", Short: "List, show and delete conversations",
			Long:    `List, show and delete conversations. "agentos runs create --conversation ID" begins or continues one.`,
			Example: "  agentos conversations list\n  agentos conversations get case-4711",
		},
		conversationsListCommand(a),
		conversations.Get(a, &cobra.Command{
			Use: "get CONVERSATION", Short: "Show a conversation's messages, as the model of its latest run gets them",
			Example: "  agentos conversations get case-4711",
		}, func(c *client.Client, ctx context.Context, id string) (*client.RunMessages, error) {
			r, err := latestTurn(ctx, c, client.RunFilter{ConversationID: id})
			if err != nil {
				return nil, err
			}
			messages, err := c.RunMessages(ctx, r.ID)
			if assembled = fault.Is(err, fault.Forbidden); !assembled {
				return messages, err
			}
			var turns []client.Run // a tenant member gets only inputs and outputs
			for turn, err := range c.Runs(client.RunFilter{ConversationID: id}).All(ctx) {
				if err != nil {
					return nil, err
				}
				turns = append(turns, turn)
			}
			return c.Dialogue(ctx, turns)
		}),
		conversations.Delete(a, &cobra.Command{
			Use: "delete CONVERSATION", Short: "Delete a conversation's history; its runs are kept",
			Example: "  agentos conversations delete case-4711",
		}, (*client.Client).DeleteConversation),
	)
}

// latestTurn returns the newest run of f's conversation that matches f. A deleted conversation has none.
func latestTurn(ctx context.Context, c *client.Client, f client.RunFilter) (*client.Run, error) {
	for cursor, more := "", f.ConversationID != ""; more; more = cursor != "" {
		page, err := c.Runs(f).Page(ctx, cursor, 1)
		if err != nil {
			return nil, err
		}
		if len(page.Items) > 0 {
			return &page.Items[0], nil
		}
		cursor = page.Next
	}
	return nil, fault.New(fault.NotFound, "There is no conversation %q.", f.ConversationID)
}

// conversation is an item of "conversations list". All but ID describe its latest run.
type conversation struct {
	ID      string    `json:"conversation_id"`
	AgentID string    `json:"agent_id"`
	RunID   string    `json:"last_run_id"`
	Status  string    `json:"status"`
	At      time.Time `json:"last_run_at"`
}

// conversationList is the output of "conversations list".
type conversationList struct {
	Conversations []conversation `json:"conversations"`
	Truncated     bool           `json:"truncated"`
}

// maxScannedRuns bounds the search without --all. The API lists runs, not conversations.
const maxScannedRuns = 10_000

func conversationsListCommand(a *cli.App) *cobra.Command {
	var f client.RunFilter
	var limit int
	var all bool
	cmd := &cobra.Command{
		Use: "list", Short: "List conversations, the most recently used first",
		Long:    fmt.Sprintf("List conversations with their latest run. Without --all, the newest %d runs are searched.", maxScannedRuns),
		Example: "  agentos conversations list --agent agt_desk --user ann",
		Args:    cli.NoArgs,
		PreRunE: a.AgentFilter(&f.AgentID),
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
			if limit < 1 {
				return cli.UsageError("invalid --limit %d: must be at least 1", limit)
			}
			list, err := listConversations(cmd.Context(), c.Client, f, limit, all)
			if err != nil {
				return err
			}
			if list.Truncated {
				defer a.Say("more results may be available; use --all to list them")
			}
			return a.PrintResult(list, func(t *cli.Table) {
				t.Layout = cli.Layout{Optional: []string{"last run", "last used"}}
				for _, v := range list.Conversations {
					t.Row(v.ID, v.AgentID, v.Status, v.At, v.RunID)
				}
			}, "conversation", "agent", "status", "last used", "last run")
		}),
	}
	cmd.Flags().StringVar(&f.AgentID, "agent", "", "only conversations with this agent")
	cmd.Flags().StringVar(&f.UserID, "user", "", "only conversations of this user")
	cmd.Flags().IntVar(&limit, "limit", client.DefaultLimit, "how many to show")
	cmd.Flags().BoolVar(&all, "all", false, "show all, and search all runs")
	return cmd
}

func listConversations(ctx context.Context, c *client.Client, f client.RunFilter, limit int, all bool) (*conversationList, error) {
	list := &conversationList{Conversations: []conversation{}}
	seen, scanned := map[string]bool{"": true}, 0
	for r, err := range c.Runs(f).All(ctx) {
		if err != nil {
			return nil, err
		}
		if scanned++; !all && (len(list.Conversations) == limit || scanned > maxScannedRuns) {
			list.Truncated = true
			break
		}
		if seen[r.ConversationID] {
			continue
		}
		seen[r.ConversationID], f.ConversationID = true, r.ConversationID
		switch last, err := latestTurn(ctx, c, f); { // runs keep the id of a deleted conversation
		case err == nil:
			list.Conversations = append(list.Conversations,
				conversation{r.ConversationID, last.AgentID, last.ID, last.State(), last.CreatedAt})
		case !fault.Is(err, fault.NotFound):
			return nil, err
		}
	}
	return list, nil
}

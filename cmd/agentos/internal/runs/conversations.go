package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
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
			list := func(show func(conversation) error) (truncated bool, err error) {
				return listConversations(cmd.Context(), c.Client, f, limit, all, show)
			}

			printList := printConversationTable
			if a.Output == "json" {
				printList = printConversationJSON
			}
			truncated, err := printList(a, list)
			if err == nil && truncated {
				a.Say("more results may be available; use --all to list them")
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&f.AgentID, "agent", "", "only conversations with this agent")
	cmd.Flags().StringVar(&f.UserID, "user", "", "only conversations of this user")
	cmd.Flags().IntVar(&limit, "limit", client.DefaultLimit, "how many to show")
	cmd.Flags().BoolVar(&all, "all", false, "show all, and search all runs")
	return cmd
}

// conversationSource passes conversations to show, and reports whether there may be more.
type conversationSource func(show func(conversation) error) (truncated bool, err error)

func printConversationTable(a *cli.App, list conversationSource) (truncated bool, err error) {
	t := a.NewTable("conversation", "agent", "status", "last used", "last run")
	t.Layout = cli.Layout{Optional: []string{"last run", "last used"}}

	truncated, err = list(func(v conversation) error {
		t.Row(v.ID, v.AgentID, v.Status, v.At, v.RunID)
		return t.FlushIfLong()
	})
	if err != nil {
		return false, err
	}
	return truncated, t.Flush()
}

func printConversationJSON(a *cli.App, list conversationSource) (truncated bool, err error) {
	out := a.NewListPrinter("conversations")
	defer out.Close()

	truncated, err = list(func(v conversation) error { return out.Print(rawjson.MustMarshal(v)) })
	if err != nil {
		return false, err
	}
	return truncated, out.End(map[string]bool{"truncated": truncated})
}

func listConversations(
	ctx context.Context, c *client.Client, f client.RunFilter, limit int, all bool, show func(conversation) error,
) (truncated bool, err error) {
	seen := map[string]bool{"": true}
	scanned, shown := 0, 0
	for r, err := range c.Runs(f).All(ctx) {
		if err != nil {
			return false, err
		}

		scanned++
		enough := shown == limit || scanned > maxScannedRuns
		if enough && !all {
			return true, nil
		}
		deleted := r.ConversationDeleted != nil && *r.ConversationDeleted
		if seen[r.ConversationID] || deleted {
			continue
		}
		seen[r.ConversationID] = true

		last := &r
		if r.ConversationDeleted == nil { // a node of the previous release doesn't say
			f.ConversationID = r.ConversationID
			last, err = latestTurn(ctx, c, f)
		}
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err == nil {
			err = show(conversation{r.ConversationID, last.AgentID, last.ID, last.State(), last.CreatedAt})
		}
		if err != nil {
			return false, err
		}
		shown++
	}
	return false, nil
}

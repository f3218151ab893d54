package agents

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/documents"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

func memoryCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "memory", Short: "Read, write and search the memory of agents",
			Example: "  agentos memory get kv k\n  agentos memory search notes --query \"what was said\"",
		},
		&cobra.Command{
			Use: "get NAMESPACE KEY", Short: "Show the value stored under a key", Example: "  agentos memory get kv k",
			Args: cli.ExactArgs(2, "a namespace and a key"),
			RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
				m, err := c.GetMemory(cmd.Context(), args[0], args[1])
				if err != nil {
					return err
				}
				return printMemory(a, c, m)
			}),
		},
		memoryListCommand(a), memoryPutCommand(a),
		&cobra.Command{
			Use: "delete NAMESPACE KEY", Short: "Delete a value", Example: "  agentos memory delete kv k",
			Args: cli.ExactArgs(2, "a namespace and a key"),
			RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
				if err := c.DeleteMemory(cmd.Context(), args[0], args[1]); err != nil {
					return err
				}
				return a.PrintDone("deleted", args[0]+"/"+args[1])
			}),
		},
		memorySearchCommand(a), memoryStatusCommand(a),
		documents.LoadCommand(a),
		documents.UnloadCommand(a),
	)
}

func memoryListCommand(a *cli.App) *cobra.Command {
	var namespace string
	return cli.Listing[client.Memory]{
		Role: cli.RoleUser, Plural: "memories",
		From:   func(c *client.Client) *client.List[client.Memory] { return c.Memories(namespace) },
		Heads:  []string{"key", "source", "updated", "value"},
		Layout: cli.Layout{Optional: []string{"updated"}, Below: []string{"value"}, MaxLines: 2},
		Row: func(t *cli.Table, m client.Memory) {
			t.Row(m.Key, docload.Source(m.Key, m.Metadata), m.UpdatedAt, cli.ReadableJSON(string(m.Value)))
		},
	}.Command(a, &cobra.Command{
		Use: "list NAMESPACE", Short: "List the values of a namespace", Example: "  agentos memory list kv",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.ExactArgs(1, "one namespace")(cmd, args); err != nil {
				return cli.WithHint(err,
					"check the namespace: agent memory is in kv, kv.agent.AGENT, kv.user.USER or kv.run.RUN, depending on "+
						"memory_owner; a search tool sets its own namespace")
			}
			return nil
		},
		PreRun: func(_ *cobra.Command, args []string) { namespace = args[0] },
	})
}

// printMemory prints the value alone, or the whole response as JSON.
func printMemory(a *cli.App, c *cli.Conn, m *client.Memory) error {
	if a.Output == "json" {
		return a.PrintJSON(c.Body())
	}
	_, err := fmt.Fprintln(a.Out, cli.Escape(string(m.Value)))
	return err
}

func memoryPutCommand(a *cli.App) *cobra.Command {
	var value, metadata string
	cmd := &cobra.Command{
		Use:   "put NAMESPACE KEY [--value JSON]",
		Short: "Store a value",
		Long:  "Store a value, or change its metadata.",
		Example: `  agentos memory put notes first --value '"met on Monday"' --metadata '{"kind":"note"}'
  agentos memory put kv answer --value 42`,
		Args: cli.ExactArgs(2, "a namespace and a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !edit.Given(cmd, "value", "metadata") {
				return errNoValue(cmd)
			}
			text, err := a.ReadText(value)
			if err != nil {
				return err
			}
			if edit.Given(cmd, "value") && !json.Valid([]byte(text)) {
				return cli.UsageError("--value must be valid JSON; put strings in quotes: --value '\"text\"'")
			}
			var about map[string]any
			if metadata != "" && strictjson.UnmarshalExact([]byte(metadata), &about) != nil {
				return cli.UsageError("--metadata must be a JSON object")
			}
			return a.WithConn(cli.RoleUser, func(c *cli.Conn) error {
				m, err := editMemory(cmd, c, client.Memory{Namespace: args[0], Key: args[1], Value: json.RawMessage(text), Metadata: about})
				if err != nil {
					return err
				}
				return printMemory(a, c, m)
			})
		},
	}
	cmd.Flags().StringVar(&value, "value", "", "any JSON; - reads standard input")
	cmd.Flags().StringVar(&metadata, "metadata", "", "JSON object that searches can filter by")
	return edit.Command(cmd)
}

func errNoValue(cmd *cobra.Command) error {
	return cli.UsageError("%s requires --value (use - for standard input)", cmd.CommandPath())
}

// editMemory stores the parts of given that the flags name.
func editMemory(cmd *cobra.Command, c *cli.Conn, given client.Memory) (*client.Memory, error) {
	ctx := cmd.Context()
	if edit.Given(cmd, "value") && edit.Given(cmd, "metadata") { // nothing stays
		return c.PutMemory(ctx, given.Namespace, given.Key, given.Value, given.Metadata)
	}

	read := func() (*client.Memory, error) {
		stored, err := c.GetMemory(ctx, given.Namespace, given.Key)
		if fault.Is(err, fault.Forbidden) { // a key that may only write can still add a value
			return nil, nil
		}
		return stored, err
	}

	return edit.Object(c, read, func(conditional *client.Client, stored *client.Memory) (*client.Memory, error) {
		m := cmp.Or(stored, new(client.Memory))
		edit.Set(cmd, "value", &m.Value, given.Value)
		edit.Set(cmd, "metadata", &m.Metadata, given.Metadata)
		if m.Value == nil {
			return nil, errNoValue(cmd)
		}
		return conditional.PutMemory(ctx, given.Namespace, given.Key, m.Value, m.Metadata)
	})
}

func memorySearchCommand(a *cli.App) *cobra.Command {
	var q client.MemoryQuery
	cmd := &cobra.Command{
		Use:     "search NAMESPACE --query TEXT",
		Short:   "Search a namespace; the best matches come first",
		Long:    `Search a namespace. The source of a match is its file if "memory load" has stored it, and else its key.`,
		Example: "  agentos memory search notes --query \"met on Monday\" --limit 5",
		Args:    cli.ExactArgs(1, "one namespace"),
		PreRunE: cli.RequireFlags("query"),
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			found, err := c.SearchMemory(cmd.Context(), args[0], q)
			if err != nil {
				return err
			}
			sayNote(a, c)
			return a.PrintResponse(c, func(t *cli.Table) {
				t.Layout = cli.Layout{Below: []string{"value"}, MaxLines: 3}
				for _, r := range found {
					t.Row(cmp.Or(docload.Source(r.Key, r.Metadata), r.Key), fmt.Sprintf("%.3f", r.Score), string(r.Value))
				}
			}, "source", "score", "value")
		}),
	}
	cmd.Flags().StringVar(&q.Query, "query", "", "text to search for")
	cmd.Flags().StringVar(&q.Mode, "mode", "", "keyword, vector or hybrid; keyword when left out")
	cmd.Flags().IntVar(&q.Limit, "limit", 0, "how many to show, 1 to 500")
	return cmd
}

// sayNote prints the note of the last search, if it has one.
func sayNote(a *cli.App, c *cli.Conn) {
	var answer struct {
		Note string `json:"note"`
	}
	if json.Unmarshal(c.Body(), &answer) == nil && answer.Note != "" {
		a.Say("note: %s", cli.Escape(answer.Note))
	}
}

func memoryStatusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "status NAMESPACE", Short: "Show how many values are embedded, pending or refused",
		Example: "  agentos memory status manual", Args: cli.ExactArgs(1, "one namespace"),
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			s, err := c.GetMemoryStatus(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			for _, v := range s.RefusedValues {
				a.Say("refused: %s %s", cli.Escape(v.Key), cli.Escape(v.Source))
			}
			if s.Refused > 0 {
				a.Say("refused values are not found by meaning; check the ruleset, the memory quota and the model's content " +
					"filter, then store them again: for documents, with agentos memory unload and load")
			}
			if s.LastError != "" {
				a.Say("last error: %s", cli.Escape(s.LastError))
			}
			return a.PrintResponse(c, func(t *cli.Table) {
				if s.EmbeddingModel == "" {
					t.Row("built-in", s.Values, "", 0, 0)
				} else {
					t.Row(s.EmbeddingModel, s.Values, s.Embedded, s.Pending, s.Refused)
				}
			}, "model", "values", "embedded", "pending", "refused")
		}),
	}
}

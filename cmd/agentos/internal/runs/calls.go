package runs

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

func callsCommand(a *cli.App) *cobra.Command {
	var f client.CallFilter
	calls := cli.Listing[client.OpenCall]{
		Role: cli.RoleUser, Plural: "calls", From: func(c *client.Client) *client.List[client.OpenCall] { return c.Calls(f) },
		Heads: []string{"run", "call", "tool", "needs", "requested", "until", "approver", "organisation", "user", "input"},
		Layout: cli.Layout{
			Optional: []string{"requested"}, Below: []string{"tool", "until", "approver", "organisation", "user", "input"}, MaxLines: 3,
		},
		Row: func(t *cli.Table, v client.OpenCall) {
			until := v.Deadline
			if until == nil {
				until = v.Until
			}
			if v.Refused != nil {
				a.Say("the last outcome for %s was refused: %s", cli.Escape(v.ID), cli.Escape(v.Refused.Message))
			}
			organization, user := requester(&v)
			input, approver := cli.ReadableJSON(string(v.Input)), ""
			if v.SeparateApprover && v.Needs == "approval" {
				approver = "a second person"
			}
			t.Row(v.RunID, v.ID, toolName(v.ToolID), v.Needs, v.RequestedAt, until, approver, organization, user, input)
		},
	}
	list := calls.Command(a, &cobra.Command{
		Use: "list", Short: "List the tool calls that wait for an approval, an answer or a time", Example: "  agentos calls list --needs approval",
		PreRunE: a.AgentFilter(&f.AgentID),
	})
	list.Flags().StringVar(&f.Needs, "needs", "", "only calls that need this: approval, answer, result, run or timer")
	list.Flags().StringVar(&f.RunID, "run", "", "only calls of this run")
	list.Flags().StringVar(&f.AgentID, "agent", "", "only calls of this agent's runs")
	return cli.Group(
		&cobra.Command{
			Use: "calls", Short: "List, approve, deny and answer waiting tool calls",
			Example: "  agentos calls list\n  agentos calls approve run_01J...",
		},
		list,
		calls.Get(a, &cobra.Command{
			Use: "get CALL_ID", Short: "Show one waiting call", Example: "  agentos calls get tcall_01J... --output yaml",
		}, "call", func(v *client.OpenCall) string { return v.ID }),
		decideCommand(a, "approve", "Approve a tool call"),
		decideCommand(a, "deny", "Deny a tool call. The run continues and receives the reason"),
		answerCommand(a),
	)
}

func decideCommand(a *cli.App, decision, short string) *cobra.Command {
	var reason, input string
	cmd := &cobra.Command{
		Use: decision + " RUN [CALL]", Short: short, Long: short + ".\n\n" + callIDHelp,
		Example: "  agentos calls " + decision + " run_01J...\n" +
			"  agentos calls " + decision + " run_01J... tcall_01J... --reason 'Checked with the customer.'",
		Args: optionalCall(1, "a run id, and optionally the id of one of its calls"),
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			outcome, hint := client.Resolve{Decision: decision, Reason: reason}, "agentos calls "+decision+" %s %s"
			if cmd.Flags().Changed("input") {
				text, err := a.ReadText(input)
				if err != nil {
					return err
				}
				if outcome.Input = json.RawMessage(text); !json.Valid(outcome.Input) || strings.TrimSpace(text) == "null" {
					return cli.UsageError("--input must be valid JSON containing all arguments of the tool call")
				}
				hint += " --input 'JSON'"
			}
			runID, callID, err := findCall(cmd.Context(), c, args, "approval", hint)
			if err != nil {
				return err
			}
			v, err := c.ResolveCall(cmd.Context(), runID, callID, outcome)
			if f := fault.Of(err); err != nil && f.Details["field"] == "resolve.output" {
				return cli.Fail(cli.ExitUsage, errors.New("can't approve or deny this tool call: it is a question that needs an answer"), "agentos calls answer "+runID+" "+callID+" 'ANSWER'")
			}
			if err != nil {
				return err
			}
			return printCall(a, c, v)
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for the decision; the model receives it")
	if decision == "approve" {
		cmd.Flags().StringVar(&input, "input", "", "make the call with this JSON instead of the model's input; - for standard input")
		cmd.Example += "\n  agentos calls approve run_01J... --input '{\"order\": 4711, \"amount\": 50}'"
	}
	return cmd
}

func answerCommand(a *cli.App) *cobra.Command {
	var raw, confirmed bool
	cmd := &cobra.Command{
		Use: "answer RUN [CALL] ANSWER", Short: "Answer the question of a run",
		Long: `Answer the question that a run asks with tool.ask. The answer is text or, with --json, any JSON. If the
question has a schema, the answer must match it.

` + callIDHelp,
		Example: "  agentos calls answer run_01J... 'Order 4711'\n  agentos calls answer run_01J... tcall_01J... --json '{\"order\": 4711}'",
		Args:    optionalCall(2, "a run id, optionally the id of one of its calls, and the answer"),
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			ids, answer := args[:len(args)-1], args[len(args)-1]
			if len(ids) == 1 && looksLikeCallID(answer) {
				return cli.UsageError("%s requires the answer as an argument after the tool call id", cmd.CommandPath())
			}
			output := json.RawMessage(answer)
			if !raw {
				text, err := json.Marshal(answer)
				if err != nil {
					return err
				}
				output = text
			} else if !json.Valid(output) {
				return cli.UsageError("with --json, the answer must be valid JSON; put strings in quotes")
			}
			runID, callID, err := findCall(cmd.Context(), c, ids, "answer", "agentos calls answer %s %s 'ANSWER'")
			if err != nil {
				return err
			}

			api := c.Client
			if confirmed {
				api = c.With(client.Call{IdempotencyKey: id.New(id.Idempotency)})
			}

			v, err := api.ResolveCall(cmd.Context(), runID, callID, client.Resolve{Output: output})
			if err != nil && fault.Of(err).Details["reason"] == run.RepeatedAnswer {
				return cli.Fail(cli.ExitConflict, errors.New("the call has had this answer already, and now asks another question"),
					"read it with agentos calls list --run "+runID+"; to give the same answer again, add --yes-really")
			}
			if f := fault.Of(err); err != nil && f.Details["field"] == "resolve.decision" {
				return cli.Fail(cli.ExitUsage, errors.New("can't answer this tool call: it must be approved or denied"), "agentos calls approve "+runID+" "+callID)
			}
			if err != nil {
				return err
			}
			return printCall(a, c, v)
		}),
	}
	cmd.Flags().BoolVar(&raw, "json", false, "the answer is JSON")
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "also give an answer that the call has had for an earlier question")
	return cmd
}

// latestEnd returns when a run that waits for calls ends at the latest. Its deadline moves while it waits, as far as its options allow.
func latestEnd(r *client.Run) time.Time {
	if r.Waiting.Deadline != nil {
		return *r.Waiting.Deadline
	}
	end := r.CreatedAt.Add(time.Duration(r.Options.TimeoutMS+r.Options.MaxWaitMS) * time.Millisecond)
	if r.Options.MaxWaitMS == 0 || end.Before(r.Deadline) {
		return r.Deadline
	}
	return end
}

// need says in words what a call needs.
func need(c client.WaitingCall) string {
	switch c.Needs {
	case "approval", "answer":
		return "an " + c.Needs
	case "timer":
		return "a timer ending " + cli.Cell(c.Until)
	case "result":
		return "a tool worker"
	case "run": // a child run, or the task of an outside agent
		return "another agent's result"
	}
	return "a " + cli.Escape(c.Needs)
}

// callsNeeded says what the calls need that a run waits for, and which commands give it to them.
func callsNeeded(r *client.Run) string {
	needs := make([]string, 0, len(r.Waiting.Calls))
	for _, c := range r.Waiting.Calls {
		text := need(c) + " for " + cli.Escape(toolName(c.ToolID))
		switch {
		case c.Needs == "timer":
		case c.Until != nil && (r.Waiting.Deadline == nil || c.Until.Before(*r.Waiting.Deadline)):
			text += ", until " + cli.Cell(c.Until)
		case r.Waiting.Deadline == nil && r.Placement.Phase != "" && r.Options.MaxWaitMS == 0:
			text += ", for as long as " + cli.Escape(r.Placement.Organization) + " allows"
		default:
			text += ", until " + cli.Cell(latestEnd(r))
		}
		needs = append(needs, text+howToResolve(r.ID, c))
	}
	return strings.Join(needs, ", and ")
}

// howToResolve says where a call is approved or answered, or by which command.
func howToResolve(runID string, c client.WaitingCall) string {
	switch ids := cli.Escape(runID) + " " + cli.Escape(c.ID); {
	case c.Peer != "":
		return ", to be provided by " + cli.Escape(c.Peer)
	case c.Needs == "approval":
		return "; agentos calls approve " + ids
	case c.Needs == "answer":
		return "; agentos calls answer " + ids + " 'ANSWER'"
	}
	return ""
}

func printCall(a *cli.App, c *cli.Conn, v *client.OpenCall) error {
	return a.PrintResponse(c, func(t *cli.Table) {
		t.Row("run", v.RunID)
		t.Row("call", v.ID)
		t.Row("tool", toolName(v.ToolID))
		t.Row("input", cli.ReadableJSON(string(v.Input)))
		if r := v.Resolved; r != nil {
			outcome := r.Decision
			if r.Output != nil {
				outcome = cli.ReadableJSON(string(r.Output))
			}
			if r.Error != nil {
				outcome = r.Error.Message
			}
			t.Row("outcome", outcome)
			if r.Input != nil {
				t.Row("edited input", cli.ReadableJSON(string(r.Input)))
			}
			t.Row("reason", r.Reason)
			t.Row("by", fmt.Sprintf("%s at %s", r.By, cli.Cell(r.At)))
		}
	})
}

package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/person"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/id"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		runsCommand(a), callsCommand(a), filesCommand(a), conversationsCommand(a),
		schedulesCommand(a), webhooksCommand(a),
	}
}

// runResource describes the commands that print a run. id says what their argument is.
func runResource(a *cli.App, id string) cli.Resource[client.Run] {
	printer := func(ctx context.Context, c *cli.Conn, r *client.Run) error { return printRun(ctx, a, c, r) }
	return cli.Resource[client.Run]{Argument: id, ReadRole: cli.RoleUser, WriteRole: cli.RoleUser, Printer: printer}
}

func runsCommand(a *cli.App) *cobra.Command {
	runs := runResource(a, "one run id")
	return cli.Group(
		&cobra.Command{
			Use: "runs", Short: "Create, watch, list and cancel runs",
			Example: "  agentos runs create --agent agt_sample_echo_v1 --text hello --watch\n  agentos runs list --status running",
		},
		runsCreateCommand(a), runsListCommand(a), runsWatchCommand(a), runsContextCommand(a), runsForgetCommand(a),
		runsResumeCommand(a),
		runsRetryCommand(a),
		runsDeleteCommand(a),
		runs.Get(a, &cobra.Command{
			Use: "get RUN", Short: "Show one run", Example: "  agentos runs get run_01J... --output json",
		}, (*client.Client).GetRun),
		runs.Change(a, &cobra.Command{
			Use: "cancel RUN", Short: "Request the cancellation of a run", Example: "  agentos runs cancel run_01J...",
		}, func(c *client.Client, ctx context.Context, runID string) (*client.Run, error) {
			r, err := c.CancelRun(ctx, runID)
			if err != nil {
				return nil, err
			}
			if r.ID != runID {
				a.Say("%s was replaced, so its replacement %s is canceled", cli.Escape(runID), cli.Escape(r.ID))
			}
			if !r.Final() && r.Waiting != nil && r.Waiting.For == "peer" {
				a.Say("%s is unreachable; the cancellation will be delivered when it reconnects. The run stays %s until then, or "+
					"until %s at the latest",
					cli.Escape(r.Placement.Organization), r.Status, cli.Cell(r.Deadline))
			} else if r.Placement.Phase != "" && a.Output != "json" {
				r = awaitEnd(ctx, c, r)
			}
			return r, nil
		}),
	)
}

// awaitEnd returns a forwarded run once it has ended, because only then does its cost include the
// seller's fee. After a few seconds it returns the run as it is.
func awaitEnd(ctx context.Context, c *client.Client, r *client.Run) *client.Run {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for range c.Follow(ctx, r.ID, 0) {
	}
	if ended, err := c.GetRun(ctx, r.ID); err == nil {
		return ended
	}
	return r
}

// took returns how long a run took, or "" if it hasn't ended.
func took(r *client.Run) string {
	if r.CompletedAt == nil {
		return ""
	}
	return r.CompletedAt.Sub(r.CreatedAt).Round(time.Millisecond).String()
}

func printRun(ctx context.Context, a *cli.App, c *cli.Conn, r *client.Run) error {
	err := a.PrintResponse(c, func(t *cli.Table) {
		t.Row("run", r.ID)
		t.Row("agent", r.AgentID)
		if r.PrincipalID != "" {
			t.Row("principal", person.Label(r.PrincipalID, r.PrincipalName))
		}
		for _, principalID := range slices.Sorted(maps.Keys(r.ApproverNames)) {
			t.Row("calls resolved by", person.Label(principalID, r.ApproverNames[principalID]))
		}
		if r.TriggerID != "" {
			t.Row("trigger", r.TriggerID)
		}
		if r.RetriedBy != "" {
			t.Row("retried by", r.RetriedBy)
		}
		definitionRows(t, r)
		if r.Waiting != nil && r.Waiting.For == "peer" { // it may well be running there
			t.Row("status", r.Status)
		} else {
			t.Row("status", r.State())
		}
		placementRows(t, &r.Placement)
		if r.Placement.RouteID != "" {
			t.Row("route", r.Placement.RouteID)
		}
		for _, target := range r.Placement.Passed() {
			t.Row("passed over", a.QualifyCommands(target.String()))
		}
		if ruleset := r.Placement.RedactedBy; ruleset != nil {
			t.Row("sent", RedactionExposure(*ruleset))
		}
		if r.Placement.ForwardedFrom != "" {
			t.Row("forwarded from", r.Placement.ForwardedFrom)
		}
		if r.Waiting != nil {
			t.Row("waiting for", a.QualifyCommands(waitsFor(r)))
		}
		for _, need := range childNeeds(r.Children) {
			t.Row("waiting for", a.QualifyCommands(need))
		}
		if r.Replaces != "" {
			t.Row("replaces", r.Replaces)
		}
		if r.ReplacedBy != "" {
			t.Row("replaced by", r.ReplacedBy)
		}
		if late := r.Placement.LateResult; late != nil {
			t.Row("late result", fmt.Sprintf("%s reported %s at %s", r.Placement.Organization, late.Status, cli.Cell(late.CompletedAt)))
		}
		if r.Placement.Superseded {
			t.Row("superseded", r.Placement.ForwardedFrom+" did not accept this run's result")
		}
		t.Row("created", r.CreatedAt)
		t.Row("duration", took(r))
		t.Row("steps", fmt.Sprintf("%d, with %d model and %d tool calls", r.Summary.Steps, r.Summary.ModelCalls, r.Summary.ToolCalls))
		usage := fmt.Sprintf("%d, %.6f USD", r.Usage.TotalTokens, r.Usage.CostUSD)
		if !r.Final() && r.Placement.Phase != "" {
			usage += " so far; a seller's fee is added when the run ends"
		}
		t.Row("tokens", usage)
		if all := r.TotalUsage; all != nil {
			t.Row("with child runs", fmt.Sprintf("%d, %.6f USD", all.TotalTokens, all.CostUSD))
		}
		chargeRows(ctx, a, t, c, r)
		if limits := limitTerms(&r.Options); limits != "" {
			t.Row("limits", limits)
		}
		childRows(t, r.Children, "")
		if r.CancelRequestedAt != nil && !r.Final() {
			t.Row("cancel", "requested at "+cli.Cell(r.CancelRequestedAt))
		}
		journalRows(ctx, t, c, r)
		if r.Error != nil {
			t.Row("error", string(r.Error.Code)+": "+cli.WithCommands(r.Error.Message))
		}
	})
	if err == nil && a.Output != "json" && r.Output != nil {
		err = printOutput(a, r)
	}
	return err
}

// journalRows shows what a run that has ended may have completed in spite of: a model that can't call
// tools, and the first failure of each tool.
func journalRows(ctx context.Context, t *cli.Table, c *cli.Conn, r *client.Run) {
	if !r.Final() || r.Summary.ToolCalls+r.Summary.ModelCalls == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()

	failed := make(map[string]bool) // by tool
	dropped := false
	for f, err := range c.Follow(ctx, r.ID, 0) {
		var p payload
		if err != nil || f.Event == nil || json.Unmarshal(f.Event.Payload, &p) != nil {
			continue
		}

		if p.droppedTools() && !dropped {
			dropped = true
			t.Row("tools", "dropped, because the model can't call tools; its answer may be invented")
		}
		if p.ToolID != "" && p.Error != nil && !failed[p.ToolID] {
			failed[p.ToolID] = true
			t.Row("failed call", strings.TrimPrefix(p.ToolID+": ", "tool."+withheldName+": ")+terminal.Truncate(p.Error.Message, 300))
		}
	}
}

// definitionRows shows which definitions a run has worked by.
func definitionRows(t *cli.Table, r *client.Run) {
	switch {
	case r.Candidate:
		t.Row("agent revision", "none (candidate)")
	case len(r.AgentRevisions) > 1:
		t.Row("agent revisions", strings.ReplaceAll(strings.Trim(fmt.Sprint(r.AgentRevisions), "[]"), " ", ", "))
	case r.AgentRevision > 0:
		t.Row("agent revision", r.AgentRevision)
	}
	if r.ResumeOf != "" {
		t.Row("resumes", r.ResumeOf)
	}
	if r.ResumedBy != "" {
		t.Row("resumed by", r.ResumedBy)
	}
	if r.ReplayOf != "" {
		t.Row("replay of", r.ReplayOf)
	}
}

// placementRows shows who executes a run and, if it is passed on, its whole path.
func placementRows(t *cli.Table, p *client.Placement) {
	at := executor(p)
	t.Row("node", at.StackID)
	t.Row("organisation", at.Organization)

	if p.Path == nil || len(*p.Path) == 0 {
		return
	}

	var path []string
	for _, stop := range *p.Path {
		path = append(path, shownStop(stop).Organization)
	}
	t.Row("path", strings.Join(path, " > "))
}

// executor returns who executes a run: the last stop of its path, if it is passed on.
func executor(p *client.Placement) client.Stop {
	if p.Path == nil || len(*p.Path) == 0 {
		return client.Stop{Organization: p.Organization, StackID: p.StackID}
	}

	path := *p.Path
	return shownStop(path[len(path)-1])
}

// shownStop replaces the placeholder for a supplier that a seller doesn't name.
func shownStop(stop client.Stop) client.Stop {
	if stop.Organization == withheldName {
		return client.Stop{Organization: "a supplier"}
	}
	return stop
}

// childRows shows the tree of the runs below a run.
func childRows(t *cli.Table, below []client.ChildRun, indent string) {
	for i := range below {
		c := &below[i]
		t.Row("child run",
			fmt.Sprintf("%s%s at %s: %s, %d tokens, %s", indent, c.AgentID, c.Organization, c.State(), c.Usage.TotalTokens, c.ID))
		childRows(t, c.Children, indent+"  ")
	}
}

// waitsFor says what a run is waiting for, and which command shows more.
func waitsFor(r *client.Run) string {
	w, p := r.Waiting, &r.Placement
	what := w.For
	switch w.For {
	case "peer":
		if r.StartedAt != nil {
			return p.Organization + ", which started the run but is unreachable; agentos peers get " + p.Organization
		}
		return p.Organization + ", which " + map[string]string{
			"held": "has not received the run yet", "offered": "has not responded to the request", "accepted": "has accepted the run " +
				"but not started it",
		}[p.Phase] + "; agentos peers get " + p.Organization
	case "worker":
		what = "a node with a free slot"
		if w.Region != "" {
			what += " in region " + w.Region
		}
		return what + "; agentos peers list"
	case "call":
		return callsNeeded(r)
	case "quota":
		what = "the tenant's quota " + w.Limit
	case "model":
		what = "a retry of the failed model call"
		if w.Limit != "" {
			what = "its turn at a rate-limited model"
		}
	case "conversation":
		return "the earlier run " + w.RunID + " to finish"
	}
	if w.Until != nil {
		what += ", until " + cli.Cell(w.Until)
	}
	return what
}

func runsListCommand(a *cli.App) *cobra.Command {
	var f client.RunFilter
	var labels []string
	var since, until, agent string
	var name cli.AgentName

	list := cli.Listing[client.Run]{
		Role: cli.RoleUser, Plural: "runs", From: func(c *client.Client) *client.List[client.Run] { return c.Runs(f) },
		Heads: []string{"run", "agent", "status", "created", "duration", "tokens", "outcome", "buyer", "organisation", "principal"},
		Hide: func(r *client.Run) bool {
			return r.ReplayOf != "" || fleet.IsProbe(r) && f.Labels[fleet.ProbeLabel] == ""
		},
		Hidden: "replays and the test runs of up and validate",
		Keep: func(r *client.Run) bool {
			return name.Organization == "" || r.Placement.Organization == name.Organization
		},
		Row: func(t *cli.Table, r client.Run) { // programs rely on these positions, and compare an error's code
			buyer := r.Placement.ForwardedFrom
			if buyer != "" {
				buyer = cmp.Or(r.Buyer, buyer)
			}
			t.Row(r.ID, r.AgentID, r.State(), r.CreatedAt, took(&r), r.Usage.TotalTokens, outcome(&r), buyer,
				executor(&r.Placement).Organization, person.Label(r.PrincipalID, r.PrincipalName))
		},
		Terminal: &cli.View[client.Run]{
			Heads:  []string{"run", "agent", "org", "buyer", "status", "principal", "created", "duration", "tokens", "outcome"},
			Layout: cli.Layout{Optional: []string{"tokens", "duration", "principal", "created"}, Below: []string{"outcome"}, MaxLines: 1},
			Row: func(t *cli.Table, r client.Run) {
				var result any = outcome(&r)
				if r.Error != nil {
					result = cli.Untruncated(outcome(&r) + ": " + cli.WithCommands(r.Error.Message))
				}
				buyer := cmp.Or(r.Buyer, r.Placement.ForwardedFrom)
				organization := executor(&r.Placement).Organization
				principal := person.Label(r.PrincipalID, r.PrincipalName)
				t.Row(r.ID, r.AgentID, organization, buyer, r.State(), principal, r.CreatedAt, took(&r), r.Usage.TotalTokens, result)
			},
		},
	}
	cmd := list.Command(a, &cobra.Command{
		Use: "list", Short: "List runs, newest first",
		Long: `List runs, newest first, with the organisation that executes each.
The table hides the test runs of "agentos up" and "agentos validate", unless you give --all or --label, and replays,
unless you give --all. JSON output includes both.`,
		Example: "  agentos runs list --agent agt_sample_echo_v1 --status completed --limit 10",
		PreRunE: func(*cobra.Command, []string) (err error) {
			if name, err = cli.ParseAgentName(agent); err != nil {
				return err
			}
			f.AgentID = name.ID

			if strings.HasPrefix(f.ForwardedFrom, id.LocalPeerings+"/") {
				f.Partner, f.ForwardedFrom = f.ForwardedFrom, ""
			} else if strings.Contains(f.ForwardedFrom, "/") {
				return cli.UsageError("--buyer must be an organisation's name, without a tenant, or a customer's id")
			}
			if strings.Contains(f.Partner, "/") && !strings.HasPrefix(f.Partner, id.LocalPeerings+"/") {
				return cli.UsageError("--partner must be an organisation's name, without a tenant, or a customer's id")
			}
			f.Labels, err = LabelFlags(labels)
			return cmp.Or(err, cli.ParseTimeFlag("--since", since, &f.From), cli.ParseTimeFlag("--until", until, &f.To))
		},
	})
	cmd.Flags().StringVar(&agent, "agent", "", "only runs of this agent: AGENT or ORG/AGENT")
	cmd.Flags().StringVar(&f.Status, "status", "", "only runs that are queued, running, waiting (for a person, a quota, …), completed, failed or canceled")
	cmd.Flags().StringVar(&f.ConversationID, "conversation", "", "only runs of this conversation")
	cmd.Flags().StringVar(&f.UserID, "user", "", "only runs whose context names this user; see --principal for their creator")
	cmd.Flags().StringVar(&f.PrincipalID, "principal", "", "only runs that this principal has created, with their child runs")
	cmd.Flags().StringVar(&f.ForwardedFrom, "buyer", "", "only runs that this organisation or customer has sent here")
	cmd.Flags().StringVar(&f.Partner, "partner", "", "only runs that were forwarded to this organisation, or that it has sent here")
	cmd.MarkFlagsMutuallyExclusive("buyer", "partner")
	cmd.Flags().StringVar(&f.ParentRunID, "parent", "", "only child runs of this run")
	cmd.Flags().StringVar(&since, "since", "",
		"only runs created since this time or for this long, such as 2026-01-31, 2h or 7d (UTC unless it has an offset)")
	cmd.Flags().StringVar(&until, "until", "", "only runs created before this time")
	cmd.Flags().BoolVar(&f.FailedCalls, "failed-calls", false, "only runs with a tool call that failed, timed out or was denied")
	cmd.Flags().StringArrayVar(&labels, "label", nil, "only runs with this label, KEY=VALUE; may be repeated")
	return cmd
}

// outcome summarises a run's result, or what the run is waiting for.
func outcome(r *client.Run) string {
	switch {
	case r.ReplacedBy != "":
		return "replaced"
	case r.Error != nil:
		return string(r.Error.Code)
	case r.Output != nil:
		return cli.ReadableJSON(r.Output.Text)
	case r.Waiting != nil && len(r.Waiting.Calls) > 0:
		return "waiting for " + need(r.Waiting.Calls[0])
	case r.Waiting != nil:
		return "waiting for " + cmp.Or(r.Waiting.Limit, r.Waiting.Peer, r.Waiting.For)
	}
	return ""
}

func runsContextCommand(a *cli.App) *cobra.Command {
	messages := cli.Resource[client.RunMessages]{Argument: "one run id", ReadRole: cli.RoleUser, Rows: contextRows}
	return messages.Get(a, &cobra.Command{
		Use: "context RUN", Short: "Show the messages that a run's model gets", Example: "  agentos runs context run_01J...",
		Long: `Show what a run's model got with its latest answered call, after policy and trimming, and what was left out. The
messages that came after that call follow. The agent's instructions are not shown.`,
	}, (*client.Client).RunMessages)
}

func contextRows(t *cli.Table, h *client.RunMessages) {
	for _, phrase := range h.Omissions() {
		t.Row("omitted", phrase)
	}
	if h.LeftOut.Summarized {
		t.Row("summarised", "the first message summarises the omitted runs and steps")
	}
	for _, m := range h.Messages {
		if m.Content != "" {
			t.Row(m.Role, m.Content)
		}
		for _, f := range m.Files {
			t.Row(m.Role, "with "+f.ID)
		}
		for _, call := range m.ToolCalls {
			t.Row(m.Role, "calls "+toolName(call.ToolID)+" "+string(call.Arguments))
		}
	}
}

func runsForgetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "forget CONVERSATION", Short: "Delete a conversation's history", Example: "  agentos runs forget case-4711", Args: cli.ExactArgs(1, "one conversation id"),
		Long: `Delete a conversation's history. The next run with its id starts a new conversation. The earlier runs
are kept.`,
		RunE: a.Connected(cli.RoleUser, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			if err := c.DeleteConversation(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.Say("deleted the history of conversation %s", args[0])
			return nil
		}),
	}
}

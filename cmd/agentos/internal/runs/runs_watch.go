package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/retry"
)

func runsWatchCommand(a *cli.App) *cobra.Command {
	var patience time.Duration
	cmd := &cobra.Command{
		Use:   "watch RUN",
		Short: "Print a run's journal until the run ends, then its output",
		Long: `Print a run's journal, one line per event (without the deltas of a streaming model), from its beginning
until the run ends, and then its output. With JSON output each event is one line, as received, and the run is the last
line. If the connection breaks, the command reconnects, to another node of the deployment if necessary, and resumes.
Interrupting it does not cancel the run. The exit code is 8 if the run failed or was canceled, and 9 if its end was not
seen within --patience. If the run is replaced because its peer is lost, the command follows the replacement.`,
		Example: "  agentos runs watch run_01J...\n  agentos runs watch run_01J... --output json | jq .event.type",
		Args:    cli.ExactArgs(1, "one run id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Dial(cli.RoleUser, patience)
			if err != nil {
				return err
			}
			defer c.Close()
			return watch(cmd.Context(), a, c, args[0])
		},
	}
	patienceFlag(cmd, &patience)
	return cmd
}

// patienceFlag adds --patience to a command that watches runs.
func patienceFlag(cmd *cobra.Command, d *time.Duration) {
	cmd.Flags().DurationVar(d, "patience", client.DefaultPatience, "how long to keep trying when the node can't be reached; 0 retries forever")
}

// watch prints the journal of a run and then its outcome. With JSON output, each event is one line, as received, and the run is
// the last line.
func watch(ctx context.Context, a *cli.App, c *cli.Conn, runID string) error {
	var final, replacement string
	var withheld, placed bool
	received, stop := reportWaits(ctx, a, c, runID)
	defer stop()
	for f, err := range c.Follow(ctx, runID, 0) {
		received()
		switch {
		case err != nil && ctx.Err() != nil:
			return cli.Fail(cli.ExitInterrupted, errors.New("interrupted"), "the run is still active; follow it with: agentos "+
				"runs watch "+runID)
		case errors.Is(err, client.ErrCut):
			return cli.Fail(cli.ExitCut, err, "the run may still be active; check it with: agentos runs watch "+runID)
		case err != nil:
			return err
		case f.Gap != nil:
			a.Say("events %d to %d are no longer available (%s)", f.Gap.From, f.Gap.To, cli.Escape(f.Gap.Reason))
			continue
		case f.Delta(): // the complete answer follows
			continue
		}
		if f.Event.Final() {
			final, replacement = f.Event.Type, f.Event.ReplacedBy()
			withheld = stepsWithheld(f.Event.Payload)
		}
		startsOrEnds := f.Event.Type == "agentos.run.started" || f.Event.Final()
		if startsOrEnds && !placed && a.Output != "json" {
			placed = true
			reportPassedTargets(ctx, a, c, runID)
		}
		if a.Output == "json" {
			err = a.PrintJSONLines(json.RawMessage(f.Data))
		} else {
			_, err = fmt.Fprintln(a.Out, eventLine(withName(ctx, c, runID, f.Event), terminal.Width(a.Out)))
		}
		if err != nil {
			return err
		}
	}
	stop()
	if replacement != "" {
		a.Say("the run was replaced; following %s", cli.Escape(replacement))
		return watch(ctx, a, c, replacement)
	}
	r, err := c.GetRun(ctx, runID)
	if err != nil {
		return err
	}
	if a.Output == "json" {
		err = a.PrintJSONLines(c.Body())
	} else {
		err = printOutcome(a, r)
	}
	if err == nil && final != client.RunCompleted {
		hint := "agentos runs get " + runID
		if r.Resumable() && r.Summary.ToolCalls > 0 && !withheld {
			hint += "; to continue its work: agentos runs resume " + runID
		}
		err = cli.Fail(cli.ExitRunFailed, fmt.Errorf("run %s %s",
			runID, strings.TrimPrefix(final, "agentos.run.")), hint)
	}
	return err
}

// reportPassedTargets says which targets a run has passed over or left. The journal doesn't have them,
// because other organisations get it.
func reportPassedTargets(ctx context.Context, a *cli.App, c *cli.Conn, runID string) {
	r, err := c.Concurrent(nil).GetRun(ctx, runID)
	if err != nil {
		return // the stream reports its own error
	}

	for _, target := range r.Placement.Passed() {
		fmt.Fprintln(a.Out, "passed over "+cli.Escape(a.QualifyCommands(target.String())))
	}
}

// stepsWithheld reports whether the payload of a final event says that the seller withholds the
// run's steps. Such a run can't be resumed.
func stepsWithheld(payload json.RawMessage) bool {
	var final struct {
		Withheld bool `json:"withheld"`
	}
	return json.Unmarshal(payload, &final) == nil && final.Withheld
}

// quiet is how long a journal may be silent before the user is told what the run is waiting for.
const quiet = 3 * time.Second

// reportWaits tells the user what a run is waiting for while its journal is silent, and again only when that changes. The caller
// has to call received for every frame of the journal. stop ends this, and may be called twice.
func reportWaits(ctx context.Context, a *cli.App, c *cli.Conn, runID string) (received, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	frame, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		reported := ""
		for {
			select {
			case <-ctx.Done():
				return
			case <-frame:
				continue
			case <-time.After(quiet):
			}
			var answer client.Answer
			r, err := c.Concurrent(&answer).GetRun(ctx, runID)
			if err != nil || r.Final() {
				continue // the stream reports the end, or its own error
			}
			now := ""
			if r.Waiting != nil {
				now = "waiting for " + waitsFor(r)
			}
			if needs := childNeeds(r.Children); len(needs) > 0 {
				now = "waiting for " + strings.Join(needs, ", and ")
			}
			if answer.Stale() {
				now = "the node has no leader or lags behind the cluster; the run's status may be stale"
			}
			if now != reported {
				a.Say("%s", cmp.Or(now, "the run has resumed"))
			}
			reported = now
		}
	}()
	received = func() {
		retry.Signal(frame)
	}
	return received, func() {
		cancel()
		<-done
	}
}

// printOutcome prints a run's output or error.
func printOutcome(a *cli.App, r *client.Run) error {
	var err error
	switch {
	case r.Output != nil:
		err = printOutput(a, r)
	case r.Error != nil:
		_, err = fmt.Fprintf(a.Out, "\n%s: %s\n", cli.Escape(string(r.Error.Code)), cli.Escape(cli.WithCommands(r.Error.Message)))
		if r.Placement.Phase != "" && r.Usage.CostUSD > 0 {
			a.Say("the failed run cost $%s", cli.FormatNumber(r.Usage.CostUSD))
		}
	}
	return err
}

// printOutput prints a run's output, and says if it is incomplete.
func printOutput(a *cli.App, r *client.Run) error {
	_, err := fmt.Fprintln(a.Out, "\n"+cli.EscapeAnswer(cli.ReadableJSON(r.Output.Text)))
	for _, f := range file.Results(r.ID, r.Output.Artifacts) {
		a.Say("the output has the file %s: agentos files get %s --out FILE", cli.Escape(f.Name), f.ID)
	}
	if r.Output.Truncated {
		a.Say("the output was truncated by a token, cost or size limit")
	}
	if r.Unrestored > 0 {
		a.Say("the output has %s", unrestoredNotice(r.Unrestored))
	}
	return err
}

func unrestoredNotice(n int) string {
	return fmt.Sprintf("%d placeholder(s) whose value was not restored", n)
}

// eventLine formats an event for people: time, sequence, type, and what matters in it. On a terminal of so many columns, that is folded
// to a few lines; 0 means that there is none.
func eventLine(e *client.Event, columns int) string {
	kind := strings.TrimPrefix(e.Type, "agentos.")
	line, text := fmt.Sprintf("%s  %3d  %-20s  ", cli.TimeOfDay(e.Time), e.Sequence, cli.Escape(kind)), detail(kind, e.Payload)
	if room := max(columns-terminal.TextWidth(line), terminal.MinWidth); columns > 0 {
		text = strings.Join(terminal.WrapLines(text, room, 4), "\n"+strings.Repeat(" ", terminal.TextWidth(line)))
	}
	return strings.TrimRight(line+text, " ")
}

// payload contains every member that a line may show.
type payload struct {
	Status       string          `json:"status"`
	StackID      string          `json:"stack_id"`
	Organization string          `json:"organization"`
	RouteID      string          `json:"route_id"`
	Attempt      int             `json:"attempt"`
	StepKind     string          `json:"step_kind"`
	Name         string          `json:"name"`
	Message      string          `json:"message"`
	DurationMS   int64           `json:"duration_ms"`
	LatencyMS    int64           `json:"latency_ms"`
	TimeoutMS    int64           `json:"timeout_ms"`
	ToolID       string          `json:"tool_id"`
	ChildRunID   string          `json:"child_run_id"`
	AutoApproved bool            `json:"auto_approved"`
	Input        json.RawMessage `json:"input"`
	Output       json.RawMessage `json:"output"`
	ModelRef     string          `json:"model_ref"`
	Purpose      string          `json:"purpose"`
	RedactedBy   *string         `json:"redacted_by"`
	Moved        bool            `json:"moved"`
	By           string          `json:"by"`
	Summary      struct {
		Messages int `json:"messages"`
	} `json:"input_summary"`
	Usage struct {
		Input  int64 `json:"input_tokens"`
		Output int64 `json:"output_tokens"`
	} `json:"usage"`
	Policy struct {
		Decision   string   `json:"decision"`
		Reasons    []string `json:"reasons"`
		Unrestored int      `json:"unrestored_placeholders"`
	} `json:"policy_outcome"`
	Unrestored int `json:"unrestored_placeholders"`
	Route      struct {
		Backend string   `json:"backend"`
		Model   string   `json:"model"`
		Ignored []string `json:"ignored_fields"`
	} `json:"route"`
	Withheld bool                 `json:"withheld"`
	Decision string               `json:"decision"`
	Reason   string               `json:"reason"`
	Calls    []client.WaitingCall `json:"calls"`
	Error    *struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	} `json:"error"`
}

// detail summarises a payload. That of an unknown type is shown as received.
func detail(kind string, raw json.RawMessage) string {
	var p payload
	raw = json.RawMessage(cli.ReadableJSON(string(raw)))
	if json.Unmarshal(raw, &p) != nil {
		return cli.Escape(string(raw))
	}
	var text string
	switch kind {
	case "run.created", "run.completed", "run.failed":
		text = p.Status
	case "run.started":
		text = fmt.Sprintf("at %s, attempt %d", p.StackID, p.Attempt)
	case "run.forwarded":
		text = fmt.Sprintf("to %s of %s", p.StackID, p.Organization)
		if p.RouteID != "" {
			text += ", by route " + p.RouteID
		}
		if p.RedactedBy != nil { // old events lack it
			text += ", " + RedactionExposure(*p.RedactedBy)
		}
		if p.Moved {
			text += "; the conversation has moved"
		}
	case "run.extended":
		text = fmt.Sprintf("the agent's time limit is %v", time.Duration(p.TimeoutMS)*time.Millisecond)
	case "run.step.started":
		text = strings.TrimSpace(fmt.Sprintf("%s %s %s", p.StepKind, p.Name, p.Message))
	case "run.step.completed":
		text = fmt.Sprintf("%s in %d ms", p.Status, p.DurationMS)
	case "tool.call.requested":
		text = fmt.Sprintf("%s %s", p.ToolID, p.Input)
		if p.ChildRunID != "" {
			text = fmt.Sprintf("%s as %s %s", p.ToolID, p.ChildRunID, p.Input)
		}
		if p.AutoApproved {
			text = "approved by rule: " + text
		}
	case "tool.call.completed":
		text = fmt.Sprintf("%s %s in %d ms %s", p.ToolID, p.Status, p.DurationMS, absent(p.Output))
	case "tool.call.decided":
		text = strings.TrimSuffix(fmt.Sprintf("%s by %s: %s", p.Decision, p.By, p.Reason), ": ")
		if len(p.Input) > 0 {
			text += " (input edited)"
		}
	case "tool.call.answered":
		text = fmt.Sprintf("%s by %s", absent(p.Output), p.By)
	case "run.waiting":
		for i, c := range p.Calls {
			if i > 0 {
				text += ", "
			}
			text += toolName(c.ToolID) + " needs " + need(c)
		}
	case "model.requested":
		text = fmt.Sprintf("%s, %d message(s)", p.ModelRef, p.Summary.Messages)
		if p.Purpose == "summary" {
			text = p.ModelRef + ", to summarise earlier messages"
		}
	case "model.completed":
		text = p.Status
		if p.Route.Backend != "" { // a model has answered
			text += fmt.Sprintf(" by %s/%s", p.Route.Backend, p.Route.Model)
		}
		text += fmt.Sprintf(" in %d ms, %d+%d tokens", p.LatencyMS, p.Usage.Input, p.Usage.Output)
		if p.Policy.Decision != "" {
			text += ", policy " + p.Policy.Decision
		}
		if slices.Contains(p.Policy.Reasons, "tool_call_redacted") {
			text += "; a tool call contains a redaction mark instead of a value"
		}

	case "run.canceled", "run.cancel_requested":
		text = strings.TrimSpace("by " + p.By)
	default:
		text = string(raw)
	}
	if p.Withheld {
		text = withheldDetail(kind, &p, text)
	}
	if n := max(p.Unrestored, p.Policy.Unrestored); n > 0 {
		text += "; " + unrestoredNotice(n)
	}
	if p.droppedTools() {
		text += "; the tools were dropped, because the model can't call tools"
	}
	if p.Error != nil {
		text += fmt.Sprintf(" (%s: %s)", p.Error.Code, cli.WithCommands(p.Error.Message))
	}
	return cli.Escape(strings.TrimSpace(text))
}

func absent(raw json.RawMessage) string {
	if string(raw) == "null" {
		return ""
	}
	return string(raw)
}

// droppedTools reports whether a model has answered without the tools that it was offered.
func (p *payload) droppedTools() bool { return slices.Contains(p.Route.Ignored, "tools") }

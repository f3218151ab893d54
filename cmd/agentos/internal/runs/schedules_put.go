package runs

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/rawjson"
)

// scheduleFlags are the flags of "schedules put".
type scheduleFlags struct {
	agent, text             string
	cron, timezone, overlap string
	timeout, catchUp        time.Duration
	labelValues             []string
	limits                  LimitFlags
	event                   eventFlags

	// input and labels are what read makes of text and labelValues.
	input  client.Text
	labels map[string]string
}

func schedulesPutCommand(a *cli.App, all *cli.Resource[client.Schedule]) *cobra.Command {
	var f scheduleFlags
	cmd := &cobra.Command{
		Use: "put SCHEDULE [--agent AGENT --text TEXT (--cron LINE | --verify SENDER) | --file FILE]", Short: "Create or change a schedule",
		Long: `Create or change a schedule. The cron expression has five fields: minute, hour, day of the month, month
and day of the week; or it is @hourly, @daily, @weekly, @monthly or @yearly. The runs belong to you. A file has the
fields that "schedules get --output yaml" prints, and replaces the definition.

With --verify instead of --cron, the schedule is a trigger: each event that another system posts to its URL starts a run,
whose input is the text followed by the event. Only an administrator can change a trigger.`,
		Example: "  agentos schedules put sch_news --agent agt_brief --text 'News of today' --cron '0 8 * * 1-5' --timezone Europe/Berlin\n" +
			"  agentos schedules put sch_triage --agent agt_triage --text 'Triage this issue.' --verify github\n" +
			"  agentos schedules put sch_news --cron '0 7 * * 1-5'\n" +
			"  agentos schedules put sch_news --file schedule.yaml",
		PreRunE: func(cmd *cobra.Command, _ []string) error { return f.read(a, cmd) },
	}

	flags := cmd.Flags()
	flags.StringVar(&f.agent, "agent", "", "agent to run: AGENT or ORG/AGENT")
	flags.StringVar(&f.text, "text", "", "input of each run; - reads standard input")
	flags.StringArrayVar(&f.labelValues, "label", nil, "label of each run, KEY=VALUE; may be repeated")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long each run may take")
	f.limits.Add(flags)
	f.event.add(flags)
	flags.StringVar(&f.cron, "cron", "", "cron expression: minute, hour, day of the month, month, day of the week")
	flags.StringVar(&f.timezone, "timezone", "", "time zone of the cron expression, such as Europe/Berlin; UTC by default")
	flags.StringVar(&f.overlap, "overlap", "", "what to do while the last run has not ended: skip, enqueue, cancel or allow")
	flags.DurationVar(&f.catchUp, "catch-up", time.Hour, "how late a run may be created after an outage")

	put := func(c *client.Client, ctx context.Context, id string, stored *client.Schedule) (*client.Schedule, error) {
		if err := cli.RefuseEmpty(cmd, "max-cost", "max-tokens"); err != nil && stored == nil {
			return nil, err
		}

		v := *cmp.Or(stored, &client.Schedule{RunRequest: rawjson.MustMarshal(client.RunCreate{Input: client.Text{Type: "text"}})})
		clearSchedule(&v)

		if err := f.applyRequest(ctx, a, cmd, c, &v); err != nil {
			return nil, err
		}
		if err := f.applyTiming(cmd, &v); err != nil {
			return nil, err
		}
		return putSchedule(c, ctx, id, v)
	}
	return all.Edit(a, cmd, (*client.Client).GetSchedule, put)
}

// read checks the flags, and reads the files that they name.
func (f *scheduleFlags) read(a *cli.App, cmd *cobra.Command) (err error) {
	if f.labels, err = LabelFlags(edit.WithoutEmpty(f.labelValues)); err != nil {
		return err
	}
	f.input.Type = "text"
	if f.input.Text, err = a.ReadText(f.text); err != nil {
		return err
	}
	return f.event.read(a, cmd)
}

// applyRequest changes the request of a schedule's runs.
func (f *scheduleFlags) applyRequest(
	ctx context.Context, a *cli.App, cmd *cobra.Command, c *client.Client, v *client.Schedule,
) error {
	request := &v.RunRequest

	if f.agent != "" {
		agentID, err := cli.ResolveAgentID(ctx, c, f.agent)
		if err != nil {
			return err
		}
		if agentID != f.agent {
			a.Say("the schedule stores only the id %s, so its runs follow later changes of the routes", cli.Escape(agentID))
		}
		edit.SetMember(cmd, "agent", request, "agent_id", agentID)
	}
	if edit.Emptied(cmd, "agent") || edit.Member[string](*request, "agent_id") == "" {
		return cli.UsageError("%s requires --agent", cmd.CommandPath())
	}

	switch {
	case !edit.Given(cmd, "text"):
	case cmp.Or(edit.Member[string](*request, "input.type"), "text") == "text": // its files stay
		*request = edit.WithMember(*request, "input.text", rawjson.Quote(f.input.Text))
	default:
		*request = edit.WithMember(*request, "input", rawjson.MustMarshal(f.input))
	}

	labels := edit.Member[map[string]string](*request, "context.labels")
	edit.SetMember(cmd, "label", request, "context.labels", addLabels(labels, f.labels, f.labelValues))
	edit.SetMember(cmd, "timeout", request, "run_options.timeout_ms", f.timeout.Milliseconds())
	edit.SetMember(cmd, "max-cost", request, "run_options.max_cost_usd", f.limits.MaxCostUSD)
	edit.SetMember(cmd, "max-tokens", request, "run_options.max_tokens", f.limits.MaxTokens)
	return nil
}

// applyTiming changes what starts a schedule's runs. --verify makes it a trigger, and --cron a timed schedule.
func (f *scheduleFlags) applyTiming(cmd *cobra.Command, v *client.Schedule) (err error) {
	staysTrigger := v.Event != nil && !edit.Given(cmd, "cron", "verify")
	if staysTrigger || f.event.event.Verify != "" {
		const problem = "must not be used with --verify, because events start a trigger's runs"
		if err := cli.RefuseFlags(cmd, problem, "cron", "timezone", "overlap", "catch-up"); err != nil {
			return err
		}

		*v = client.Schedule{RunRequest: v.RunRequest, Status: v.Status, Event: v.Event}
		v.Event, err = f.event.apply(cmd, v.Event)
		return err
	}

	if err := cli.RefuseFlags(cmd, "requires --verify", eventSettings()...); err != nil {
		return err
	}
	isNew := v.Cron == "" && v.Event == nil
	needsText := isNew || edit.Given(cmd, "text")
	if needsText && f.text == "" {
		return cli.UsageError("%s requires --text", cmd.CommandPath())
	}

	v.Event = nil
	edit.Set(cmd, "cron", &v.Cron, f.cron)
	edit.Set(cmd, "timezone", &v.Timezone, f.timezone)
	edit.Set(cmd, "overlap", &v.Overlap, f.overlap)
	edit.Set(cmd, "catch-up", &v.CatchUpMS, new(f.catchUp.Milliseconds()))
	if v.Cron == "" {
		return cli.UsageError("%s requires --cron for a timed schedule, or --verify for a trigger", cmd.CommandPath())
	}
	return nil
}

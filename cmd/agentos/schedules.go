package main

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) schedulesCommand() *cobra.Command {
	all := resource[client.Schedule]{noun: "schedule", id: "one schedule id", read: roleUser, write: roleUser, print: scheduleRows}
	list := listing[client.Schedule]{
		role: roleUser, plural: "schedules", from: (*client.Client).Schedules,
		heads:  []string{"schedule", "status", "cron", "time zone", "next", "last run"},
		narrow: narrow{leave: []string{"time zone", "last run"}},
		row: func(t *table, v client.Schedule) {
			t.row(v.ID, v.Status, v.Cron, v.Timezone, first(v.NextAt), v.LastRunID)
		},
	}
	return group(
		&cobra.Command{
			Use: "schedules", Short: "Manage schedules that create runs",
			Example: "  agentos schedules put sch_news --agent agt_brief --text 'News of today' --cron '0 8 * * 1-5' --timezone Europe/Berlin",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List schedules", Example: "  agentos schedules list"}),
		all.get(a, &cobra.Command{Use: "get SCHEDULE", Short: "Show one schedule, with its next and its skipped runs", Example: "  agentos schedules get sch_news"}, (*client.Client).GetSchedule),
		a.schedulesPutCommand(&all),
		all.delete(a, &cobra.Command{Use: "delete SCHEDULE", Short: "Delete a schedule", Example: "  agentos schedules delete sch_news"}, (*client.Client).DeleteSchedule),
		all.change(a, &cobra.Command{Use: "pause SCHEDULE", Short: "Pause a schedule", Example: "  agentos schedules pause sch_news"}, (*client.Client).PauseSchedule),
		all.change(a, &cobra.Command{Use: "resume SCHEDULE", Short: "Resume a paused schedule", Example: "  agentos schedules resume sch_news"}, (*client.Client).ResumeSchedule),
		runResource(a, all.id).change(a, &cobra.Command{
			Use: "trigger SCHEDULE", Short: "Create a run of a schedule now", Long: "Create a run of a schedule now, even if the schedule is paused, and regardless of its --overlap setting.",
			Example: "  agentos schedules trigger sch_news",
		}, (*client.Client).TriggerSchedule),
	)
}

func first(times []time.Time) any {
	if len(times) == 0 {
		return nil
	}
	return times[0]
}

func (a *app) schedulesPutCommand(all *resource[client.Schedule]) *cobra.Command {
	var v client.Schedule
	var f runFlags
	var catchUp time.Duration
	cmd := &cobra.Command{
		Use: "put SCHEDULE --agent AGENT --text TEXT --cron LINE", Short: "Create a schedule, or replace it",
		Long: `Create a schedule, or replace the one with this id. The cron expression has five fields: minute, hour,
day of the month, month and day of the week; or it is @hourly, @daily, @weekly, @monthly or @yearly. The runs belong to
you.`,
		Example: "  agentos schedules put sch_news --agent agt_brief --text 'News of today' --cron '0 8 * * 1-5' --timezone Europe/Berlin",
		PreRunE: needs("agent", "text", "cron"),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.agent, "agent", "", "agent to run")
	flags.StringVar(&f.text, "text", "", "input of each run; - reads standard input")
	flags.StringArrayVar(&f.labels, "label", nil, "label of each run, KEY=VALUE; may be repeated")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long each run may take")
	f.limits.add(flags)
	flags.StringVar(&v.Cron, "cron", "", "cron expression: minute, hour, day of the month, month, day of the week")
	flags.StringVar(&v.Timezone, "timezone", "", "time zone of the cron expression, such as Europe/Berlin; UTC when left out")
	flags.StringVar(&v.Overlap, "overlap", "", "what to do while the last run has not ended: skip, enqueue, cancel or allow")
	flags.DurationVar(&catchUp, "catch-up", time.Hour, "how late a run may be created after an outage")
	return all.change(a, cmd, func(c *client.Client, ctx context.Context, id string) (*client.Schedule, error) {
		req, err := a.request(f)
		if err != nil {
			return nil, err
		}
		if req.Input.Text, err = a.readText(f.text); err != nil {
			return nil, err
		}
		if v.RunRequest, err = json.Marshal(struct {
			AgentID string `json:"agent_id"`
			client.RunCreate
		}{f.agent, req}); err != nil {
			return nil, err
		}
		if cmd.Flags().Changed("catch-up") {
			v.CatchUpMS = new(catchUp.Milliseconds())
		}
		return c.PutSchedule(ctx, id, v)
	})
}

func scheduleRows(t *table, v *client.Schedule) {
	t.row("schedule", v.ID)
	t.row("cron", v.Cron+" in "+v.Timezone)
	t.row("overlap", v.Overlap)
	t.row("status", strings.TrimSuffix(v.Status+": "+v.PausedBecause, ": "))
	t.row("runs of", v.PrincipalID)
	for _, at := range v.NextAt {
		t.row("next", at)
	}
	for _, s := range v.Skips {
		t.row("skipped", cell(s.At)+": "+s.Reason)
	}
	t.row("last run", v.LastRunID)
}

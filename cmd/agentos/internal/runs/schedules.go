package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func schedulesCommand(a *cli.App) *cobra.Command {
	all := cli.Resource[client.Schedule]{
		Noun: "schedule", Argument: "one schedule id",
		ReadRole: cli.RoleUser, WriteRole: cli.RoleUser, Rows: scheduleRows,
		Managed: (*client.Client).GetSchedule,
	}
	var principalID string
	list := cli.Listing[client.Schedule]{
		Role: cli.RoleUser, Plural: "schedules", From: (*client.Client).Schedules,
		Heads:  []string{"schedule", "status", "cron", "time zone", "next", "last run", "runs as"},
		Keep:   func(v *client.Schedule) bool { return principalID == "" || v.PrincipalID == principalID },
		Layout: cli.Layout{Optional: []string{"time zone", "last run"}},
		Row: func(t *cli.Table, v client.Schedule) {
			if v.Event != nil {
				v.Cron = "on event (" + v.Event.Verify + ")"
				v.Timezone = ""
			}
			t.Row(v.ID, v.Status, v.Cron, v.Timezone, first(v.NextAt), v.LastRunID, v.PrincipalID)
		},
	}
	listCmd := list.Command(a, &cobra.Command{Use: "list", Short: "List schedules", Example: "  agentos schedules list"})
	listCmd.Flags().StringVar(&principalID, "principal", "", "only schedules and triggers that run as this principal")

	return cli.Group(
		&cobra.Command{
			Use: "schedules", Short: "Manage schedules and triggers, which create runs",
			Example: "  agentos schedules put sch_news --agent agt_brief --text 'News of today' --cron '0 8 * * 1-5' --timezone Europe/Berlin",
		},
		listCmd,
		all.Get(a, &cobra.Command{Use: "get SCHEDULE", Short: "Show one schedule, with its next and its skipped runs", Example: "  agentos schedules get sch_news"}, (*client.Client).GetSchedule),
		a.OrAsTenantAdmin(all.PutOrFlags(a, schedulesPutCommand(a, &all), clearSchedule, putSchedule)),
		a.OrAsTenantAdmin(all.Delete(a, &cobra.Command{
			Use: "delete SCHEDULE", Short: "Delete a schedule", Example: "  agentos schedules delete sch_news",
		}, (*client.Client).DeleteSchedule)),
		a.OrAsTenantAdmin(all.Change(a, &cobra.Command{
			Use: "pause SCHEDULE", Short: "Pause a schedule", Example: "  agentos schedules pause sch_news",
		}, (*client.Client).PauseSchedule)),
		a.OrAsTenantAdmin(all.Change(a, &cobra.Command{
			Use: "resume SCHEDULE", Short: "Resume a paused schedule", Example: "  agentos schedules resume sch_news",
		}, (*client.Client).ResumeSchedule)),
		schedulesTriggerCommand(a, all.Argument),
	)
}

// clearSchedule removes the fields that the node sets. It keeps a person's pause, but not the node's,
// which a put ends.
func clearSchedule(v *client.Schedule) {
	if v.PausedBecause != "" {
		v.Status = ""
	}

	*v = client.Schedule{
		RunRequest: v.RunRequest, Cron: v.Cron, Timezone: v.Timezone, Overlap: v.Overlap, CatchUpMS: v.CatchUpMS, Status: v.Status,
		Event: v.Event,
	}
}

// putSchedule puts a schedule, and pauses it if v is paused and the put has left it active.
func putSchedule(c *client.Client, ctx context.Context, id string, v client.Schedule) (*client.Schedule, error) {
	stored, err := c.PutSchedule(ctx, id, v)
	if err != nil || v.Status != "paused" || stored.Status == "paused" {
		return stored, err
	}

	paused, err := c.PauseSchedule(ctx, id)
	if err != nil {
		return nil, err
	}

	paused.Event = stored.Event // only the put returns a generated secret
	return paused, nil
}

func first(times []time.Time) any {
	if len(times) == 0 {
		return nil
	}
	return times[0]
}

func scheduleRows(t *cli.Table, v *client.Schedule) {
	t.Row("schedule", v.ID)
	var run struct {
		AgentID string          `json:"agent_id"`
		Input   json.RawMessage `json:"input"`
	}
	if json.Unmarshal(v.RunRequest, &run) == nil {
		var input struct {
			Type string `json:"type"`
			Text string `json:"text"`
		}
		_ = json.Unmarshal(run.Input, &input) // any other input is shown as JSON
		t.Row("agent", run.AgentID)
		if input.Type != "" || input.Text != "" { // a trigger needs no input of its own
			t.Row("input", cmp.Or(input.Text, string(run.Input)))
		}
	}
	if v.Event != nil {
		triggerRows(t, v)
	} else {
		t.Row("cron", v.Cron+" in "+v.Timezone)
		t.Row("overlap", v.Overlap)
	}
	t.Row("status", strings.TrimSuffix(v.Status+": "+v.PausedBecause, ": "))
	t.Row("runs as", v.PrincipalID)
	for _, at := range v.NextAt {
		t.Row("next", at)
	}
	for _, s := range v.Skips {
		t.Row("skipped", cli.Cell(s.At)+": "+s.Reason)
	}
	t.Row("last run", v.LastRunID)
}

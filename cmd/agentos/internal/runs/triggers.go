package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/objectfile"
)

// eventFlags are the flags of "schedules put" that describe a trigger.
type eventFlags struct {
	event      client.ScheduleEvent
	secretFile string
	when       string
}

func (f *eventFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.event.Verify, "verify", "",
		"start runs from events, and verify their sender in this way: github, standard, slack, stripe, hmac or bearer")
	flags.StringVar(&f.event.Header, "signature-header", "",
		"with --verify hmac, the header that has the HMAC-SHA256 of the body, such as X-Hub-Signature")
	flags.StringVar(&f.secretFile, "secret-file", "",
		"file with the sender's secret; when left out, the stored secret is kept, or a new secret is shown once")
	flags.StringVar(&f.when, "when", "", "JSON Schema that an event must match, as JSON or the name of a JSON or YAML file")
	flags.StringVar(&f.event.Conversation, "conversation", "",
		"JSON pointer, such as /issue/id; events with the same value there share a conversation")
	flags.IntVar(&f.event.MaxPerHour, "max-per-hour", 60, "how many runs the events may start in an hour, on each node")
	flags.BoolVar(&f.event.RetryFailed, "retry-failed", false,
		"let a repeated event without a message ID start a new run if its run has failed; tools may be called again")
}

// eventSettings returns the flags that only a trigger takes.
func eventSettings() []string {
	return []string{"signature-header", "secret-file", "when", "conversation", "max-per-hour", "retry-failed"}
}

// read checks the flags, and reads the files that they name.
func (f *eventFlags) read(a *cli.App, cmd *cobra.Command) (err error) {
	if f.event.Verify != "" {
		a.NeedTenantAdmin()
	}
	if f.event.MaxPerHour < 1 {
		return cli.UsageError("--max-per-hour must be at least 1")
	}

	if f.event.Secret, err = cli.ReadSecret(f.secretFile); err != nil {
		return err
	}
	if f.secretFile != "" && f.event.Secret == "" {
		return cli.UsageError("--secret-file must not be an empty file")
	}
	if f.when == "" {
		return nil
	}

	when := []byte(f.when)
	if !strings.HasPrefix(strings.TrimSpace(f.when), "{") {
		if when, err = a.ReadRequestFile(f.when); err != nil {
			return err
		}
	}
	if err := objectfile.Decode(when, "", &f.event.When); err != nil {
		return cli.UsageError("--when must be a JSON Schema: %w", err)
	}
	return nil
}

// apply returns a stored event, which may be nil, as the flags change it.
func (f *eventFlags) apply(cmd *cobra.Command, stored *client.ScheduleEvent) (*client.ScheduleEvent, error) {
	event := *cmp.Or(stored, new(client.ScheduleEvent))

	edit.Set(cmd, "verify", &event.Verify, f.event.Verify)
	if event.Verify != "hmac" {
		event.Header = ""
	}

	edit.Set(cmd, "signature-header", &event.Header, f.event.Header)
	edit.Set(cmd, "secret-file", &event.Secret, f.event.Secret)
	edit.Set(cmd, "when", &event.When, f.event.When)
	edit.Set(cmd, "conversation", &event.Conversation, f.event.Conversation)
	edit.Set(cmd, "max-per-hour", &event.MaxPerHour, f.event.MaxPerHour)
	edit.Set(cmd, "retry-failed", &event.RetryFailed, f.event.RetryFailed)

	if (event.Verify == "hmac") != (event.Header != "") {
		return nil, cli.UsageError("--verify hmac and --signature-header must be used together")
	}
	return &event, nil
}

func schedulesTriggerCommand(a *cli.App, argument string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "trigger SCHEDULE", Short: "Create a run of a schedule now",
		Long: `Create a run of a schedule now, even if the schedule is paused, and regardless of its --overlap setting.

For a trigger, --event tries a saved event. If the event doesn't match the trigger's "when", the command says why.`,
		Example: "  agentos schedules trigger sch_news\n  agentos schedules trigger sch_triage --event issue.json",
	}
	file := cmd.Flags().String("event", "", "file with the JSON body of an event; - reads standard input")

	return runResource(a, argument).Change(a, cmd, func(c *client.Client, ctx context.Context, id string) (*client.Run, error) {
		if !cmd.Flags().Changed("event") {
			return c.TriggerSchedule(ctx, id)
		}

		event, err := a.ReadRequestFile(*file)
		if err != nil {
			return nil, err
		}
		if !json.Valid(event) {
			return nil, cli.UsageError("--event: %s must contain valid JSON", cli.SourceName(*file))
		}
		return c.TriggerScheduleWithEvent(ctx, id, event)
	})
}

func triggerRows(t *cli.Table, v *client.Schedule) {
	t.Row("url", v.HookURL)
	t.Row("verify", v.Event.Verify)
	if v.Event.Header != "" {
		t.Row("signature header", v.Event.Header)
	}
	if v.Event.Secret != "" {
		t.Row("secret", v.Event.Secret)
		t.Row("note", "Copy the secret to the sender now; it is shown only once.")
	}

	t.Row("when", string(v.Event.When))
	t.Row("conversation", v.Event.Conversation)
	t.Row("max per hour", v.Event.MaxPerHour)
	if v.Event.RetryFailed {
		t.Row("retry failed", "yes")
	}
}

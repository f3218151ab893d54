package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/runcompare"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// maxLast limits --last.
const maxLast = 1000

// options are the flags of the command.
type options struct {
	file, against   string
	last            int
	maxCostUSD      *float64
	looseTools      []string
	includePartners bool
	failOn          []string
	allowNoRuns     bool
	confirmed       bool
}

// Command returns the command.
func Command(a *cli.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "replay AGENT", Short: "Test a change of an agent on its recent runs, without calling a tool",
		Long: `Repeat an agent's recent runs with the definition in --file, and report each as same, answer changed,
diverged, failed or skipped. Models are called and cost money. No tool is called: the results come from the
original run, and a replay diverges if it makes other calls. Without --file, the report shows how much the model varies
by itself.

--against sends the same inputs to a partner's offer instead. These are ordinary runs, which are charged and
use the partner's tools.

The exit code is 1 for the results that --fail-on lists, and 3 if no run has tested the definition.`,
		Example: `  agentos agents replay agt_desk --file new.yaml --last 50 --max-cost 2
  agentos agents replay agt_translate --against globex/agt_translator --last 10 --yes-really`,
		Args: cli.ExactArgs(1, "one agent id"),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), a, args[0]) },
	}
	flags := cmd.Flags()
	cli.FileFlag(cmd, &o.file, "file or directory with the candidate definition")
	flags.IntVar(&o.last, "last", 20, "how many of the newest runs to repeat, at most 1000")
	cli.DollarsFlag(flags, &o.maxCostUSD, "max-cost", "maximum total cost of all replays, in `USD`")
	flags.StringArrayVar(&o.looseTools, "loose-tool", nil, "tool whose calls get their recorded results whatever the arguments; may be repeated")
	flags.BoolVar(&o.includePartners, "include-partners", false, "also replay the runs that partners have sent")
	flags.StringVar(&o.against, "against", "", "offer to send the inputs to, as ORG/AGENT; it has to be in use and repeatable")
	flags.BoolVar(&o.confirmed, "yes-really", false, "confirm the charges of --against")
	flags.StringSliceVar(&o.failOn, "fail-on", []string{runcompare.Diverged, runcompare.Failed},
		"results that fail the command: "+strings.Join(failures, ", ")+" (changes in --file that a replay can't test)")
	flags.BoolVar(&o.allowNoRuns, "allow-no-runs", false, "succeed if the agent has no runs yet")
	return cmd
}

func (o *options) run(ctx context.Context, a *cli.App, agentID string) (err error) {
	for i, given := range o.failOn {
		if o.failOn[i] = strings.NewReplacer("-", "_", " ", "_").Replace(strings.TrimSpace(given)); !slices.Contains(failures, o.failOn[i]) {
			return cli.UsageError("invalid --fail-on %q: must be one of %s", given, strings.Join(failures, ", "))
		}
	}
	switch {
	case len(o.failOn) == 0:
		return cli.UsageError("--fail-on must not be empty")
	case o.last < 1 || o.last > maxLast:
		return cli.UsageError("invalid --last %d: must be between 1 and %d", o.last, maxLast)
	case o.against != "" && (o.file != "" || o.looseTools != nil):
		return cli.UsageError("--against can't be used with --file or --loose-tool")
	case o.against != "" && o.includePartners:
		return cli.UsageError("--against can't be used with --include-partners")
	}
	role, s := cli.RoleUser, &session{a: a, options: *o}
	if o.file != "" {
		if s.candidate, err = apply.ReadCandidate(a, o.file, agentID); err != nil {
			return err
		}
		role = cli.RoleTenantAdmin
	}
	return a.WithConn(role, func(c *cli.Conn) error {
		s.c = c
		s.untested = s.candidate.WarnOfUntested(ctx, c)
		var sources []client.Run
		selection := runcompare.Selection{AgentID: agentID, Last: o.last, Partners: o.includePartners}
		if sources, s.fromPartners, err = selection.Runs(ctx, c.Client); err != nil {
			return err
		}
		if o.against != "" {
			if s.offer, err = s.findOffer(ctx); err != nil {
				return err
			}
		}
		if len(sources) == 0 {
			if _, err := c.GetAgent(ctx, agentID); fault.Is(err, fault.NotFound) && s.candidate == nil {
				return err
			}
			if o.allowNoRuns && s.fromPartners == 0 {
				a.Say("warning: agent %s has no runs, so it is not tested", cli.Escape(agentID))
				s.results = []runcompare.Result{}
				if err := s.print(agentID); err != nil || s.candidate == nil || !s.candidate.ChangesStored {
					return err
				}
				return s.errUntested() // other agents may use what is changed
			}
			return cli.Fail(cli.ExitNotFound, fmt.Errorf("agent %s has no runs to replay", cli.Escape(agentID)), s.hintAtRuns())
		}
		if s.offer != nil {
			if err := s.confirm(ctx, agentID, len(sources)); err != nil {
				return err
			}
		}
		if err := s.repeatAll(ctx, sources); err != nil {
			if len(s.results) > 0 { // they have been paid for
				return errors.Join(err, s.print(agentID))
			}
			return err
		}
		s.findUncalled(ctx, agentID)
		return errors.Join(s.print(agentID), s.verdict(sources))
	})
}

func (s *session) hintAtRuns() string {
	if s.fromPartners > 0 && s.against == "" {
		return "use --include-partners to replay the runs sent by peers"
	}
	return "agentos runs list lists the runs"
}

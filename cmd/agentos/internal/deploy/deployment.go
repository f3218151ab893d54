package deploy

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/node"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		upCommand(a), statusCommand(a), validateCommand(a), logsCommand(a), redeployCommand(a),
		restartCommand(a), downCommand(a), nukeCommand(a), testAlertCommand(a), debugCommand(a),
	}
}

// deployment holds the flags of the commands that act on a whole deployment.
type deployment struct {
	reportDir string
	verbose   bool // whether progress has a line for every step
}

func (d *deployment) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.reportDir, "report-dir", "", "directory for the report of this action; reports beside the state directory when left out")
}

// openFleet opens the deployment.
func openFleet(a *cli.App, d deployment, shape func(*fleet.Options) error) (*fleet.Fleet, error) {
	if a.ContextGiven() {
		return nil, cli.Fail(cli.ExitUsage, errors.New("this command works only on a local deployment and can't be used "+
			"with a context"),
			"run agentos cluster status to see the status of the context's cluster")
	}
	env, err := a.ReadEnvFile()
	if err != nil {
		return nil, err
	}
	for _, s := range node.Settings() {
		name := node.EnvName(s.Name)
		if _, ok := env[name]; ok && fleet.PerNode(s.Name) && s.Name != "mode" {
			return nil, cli.UsageError("%s: remove %s; this setting is generated for each node and can't be overridden",
				a.EnvFile(), name)
		}
	}
	o := fleet.Options{StateDir: a.StateDir, ReportDir: d.reportDir, Env: env, Build: a.Build, Progress: newProgress(a, d.verbose).print}
	o.Program = programName()
	if shape != nil {
		if err := shape(&o); err != nil {
			return nil, err
		}
	}
	f, err := fleet.Open(o)
	if err == nil && a.Org != "" && f.Exists() {
		access, missing := fleet.ReadAccess(a.StateDir)
		if missing == nil {
			if _, unknown := access.Organization(a.Org); unknown != nil {
				return nil, cli.UsageError("%w", unknown)
			}
		}
	}
	return f, err
}

// act opens the deployment, performs an action on it, and names the action's report.
func act(a *cli.App, d deployment, shape func(*fleet.Options) error, do action) (*fleet.Fleet, *fleet.Report, error) {
	f, err := openFleet(a, d, shape)
	if err != nil {
		return nil, nil, err
	}
	r, err := do(f)
	if r != nil && len(r.Files) > 0 {
		a.Say("report: %s", a.ShortPath(r.Files[0])) // the one for programs lies beside it
	}
	return f, r, err
}

// action changes or checks a deployment. It may return a report along with an error.
type action func(*fleet.Fleet) (*fleet.Report, error)

// progress shows the events of a fleet on standard error: on a terminal in one line, which is gone when the action is done, and
// elsewhere as one line for each phase and failed check. The report has every step.
type progress struct {
	w       io.Writer
	columns int // width of the terminal; 0 if there is none
	verbose bool
}

func newProgress(a *cli.App, verbose bool) *progress {
	p := &progress{w: a.Err, columns: terminal.Width(a.Err), verbose: verbose}
	if verbose || os.Getenv("TERM") == "dumb" { // which can't clear a line
		p.columns = 0
	}
	return p
}

// print prints one event.
func (p *progress) print(e fleet.Event) {
	if p.columns > 0 {
		p.printTerminal(e)
		return
	}
	if !p.verbose && (e.Kind == fleet.Begin || e.Kind == fleet.Step) {
		return
	}
	switch e.Kind {
	case fleet.Begin:
		fmt.Fprintf(p.w, "%s: started\n", e.Phase)
	case fleet.Step, fleet.Notice:
		fmt.Fprintf(p.w, "%s: %s %s\n", e.Phase, count(e), e.Text)
	case fleet.Done:
		fmt.Fprintf(p.w, "%s: ok, %s in %s\n", e.Phase, count(e), e.Took.Round(time.Millisecond))
	case fleet.Failed:
		fmt.Fprintf(p.w, "%s: FAILED after %s at %s\n", e.Phase, e.Took.Round(time.Millisecond), count(e))
	}
}

func (p *progress) printTerminal(e fleet.Event) {
	line := ""
	switch e.Kind {
	case fleet.Begin:
		line = fmt.Sprintf("%-10s …", e.Phase)
	case fleet.Step, fleet.Notice:
		line = fmt.Sprintf("%-10s %s %s", e.Phase, count(e), cli.Escape(e.Text))
	}
	fmt.Fprint(p.w, cli.ClearLine+terminal.Truncate(line, p.columns-1)) // a full line would move the cursor to the next one
}

func count(e fleet.Event) string { return fmt.Sprintf("%d/%d", e.Done, e.Total) }

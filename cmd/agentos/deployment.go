package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/node"
)

// deployCommands returns the top-level commands of this group.
func deployCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		a.upCommand(), a.statusCommand(), a.validateCommand(), a.logsCommand(), a.redeployCommand(),
		a.restartCommand(), a.downCommand(), a.nukeCommand(), a.testAlertCommand(),
	}
}

// deployment holds the flags of the commands that act on a whole deployment.
type deployment struct {
	reportDir string
}

func (d *deployment) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.reportDir, "report-dir", "", "directory for the report of this action; reports beside the state directory when left out")
}

// envFile returns the path of the settings file next to the state directory, which up writes once and people edit: .agentos.env
// for .agentos.
func (a *app) envFile() string { return filepath.Clean(a.stateDir) + ".env" }

// fleet opens the deployment.
func (a *app) fleet(d deployment, shape func(*fleet.Options) error) (*fleet.Fleet, error) {
	if a.contextGiven() {
		return nil, failure(exitUsage, errors.New("this command acts on the deployment of agentos up, not on a context"),
			"agentos cluster status shows the cluster of a context")
	}
	env, err := a.readEnvFile()
	if err != nil {
		return nil, err
	}
	for _, s := range node.Settings() {
		name := node.EnvName(s.Name)
		if _, ok := env[name]; ok && fleet.PerNode(s.Name) && s.Name != "mode" {
			return nil, usage("%s names %s, which a deployment decides for each of its nodes; take it out", a.envFile(), name)
		}
	}
	o := fleet.Options{StateDir: a.stateDir, ReportDir: d.reportDir, Env: env, Build: a.Build, Progress: a.progress().print}
	if shape != nil {
		if err := shape(&o); err != nil {
			return nil, err
		}
	}
	f, err := fleet.Open(o)
	if err == nil && a.org != "" && f.Exists() {
		access, missing := fleet.ReadAccess(a.stateDir)
		if missing == nil {
			if _, unknown := access.Organization(a.org); unknown != nil {
				return nil, usage("%w", unknown)
			}
		}
	}
	return f, err
}

// act opens the deployment, performs an action on it, and names the action's report.
func (a *app) act(d deployment, shape func(*fleet.Options) error, do action) (*fleet.Fleet, *fleet.Report, error) {
	f, err := a.fleet(d, shape)
	if err != nil {
		return nil, nil, err
	}
	r, err := do(f)
	if r != nil && len(r.Files) > 0 {
		a.say("report: %s", a.near(r.Files[0])) // the one for programs lies beside it
	}
	return f, r, err
}

// action changes or checks a deployment. It may return a report along with an error.
type action func(*fleet.Fleet) (*fleet.Report, error)

// near shortens a path below the working directory to a relative one, for people. Programs get the whole path.
func (a *app) near(path string) string {
	here, err := os.Getwd()
	if err != nil || screenWidth(a.out) == 0 {
		return path
	}
	if short, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(short) {
		return short
	}
	return path
}

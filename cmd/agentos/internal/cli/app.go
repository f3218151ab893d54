package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/node"
)

// App is one invocation of the command line, with its standard streams and its environment.
type App struct {
	In        io.Reader
	Out, Err  io.Writer
	LookupEnv func(string) (string, bool)
	// Version is the version that the linker has set, which requests carry.
	Version string
	// Build describes this binary.
	Build node.Build
	// StoreVersion returns the highest store version that this binary supports; 0 means the code's own.
	StoreVersion func() (int, error)
	// Commands returns the commands below the root, except for those of this package.
	Commands func(*App) []*cobra.Command

	// These are the values of --output, --state-dir, --org and --tenant.
	Output, StateDir, Org, Tenant string

	as      string
	apiURL  string
	keyFile string
	caFile  string
	context contextChoice
	// calledContext is the name of the context with which a node was called, if any.
	calledContext string
	pinged        string // see ExpectPeer

	byToken   bool // whether the last call was made with a sign-in, not with a key
	yaml      bool // whether PrintJSON writes YAML; Output is then json
	admin     bool // see UseAdminListener
	adminOnly bool // see RequireAdminListener
	daemon    bool // whether the command runs a node

	// loginOverridesKey says that the last call used a login in place of a context's key.
	loginOverridesKey bool

	args    []string
	tree    *cobra.Command // all commands
	address []string       // flags for suggested commands, see addressed
	// probeTimeout, unless zero, replaces defaultProbeTimeout.
	probeTimeout time.Duration

	// nonRedacting are the rulesets of which SayWarnings has warned.
	nonRedacting client.NonRedactingRulesets
	warnings     nodeWarnings

	needsTenantAdmin bool // see NeedTenantAdmin
}

// Run executes one command line and returns its exit code.
func (a *App) Run(ctx context.Context, args []string) int {
	root := a.Root()
	root.SetArgs(args)
	a.args = args
	a.warnings = nodeWarnings{}
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		a.printFinal(func() { a.Say("error: interrupted") })
		return ExitInterrupted
	}
	a.printFinal(func() { a.fail(cmd, err) })
	code, _ := judge(err)
	return code
}

// Root returns the root command with all commands below it, and binds its flags to a.
func (a *App) Root() *cobra.Command {
	root := &cobra.Command{
		Use:   "agentos",
		Short: "Run agents on nodes that federate",
		Long: `agentos runs nodes of AgentOS and sends requests to them.

"agentos up" starts a demo on this machine. "agentos cluster create" starts a production cluster, which each further
machine enters with "agentos cluster join".

It finds a node in the deployment that "agentos up" created (--state-dir, --org, --as), or uses the one that you name
(--api-url and --key-file, or AGENTOS_API_URL and AGENTOS_KEY_FILE), or a context ("agentos contexts"). After "agentos login" no key is needed.`,
		Example:       "  agentos up\n  agentos runs create --agent agt_sample_echo_v1 --text hello --watch\n  agentos down",
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.addressed(cmd.Root())
			return a.globals(cmd)
		},
	}
	flags := root.PersistentFlags()
	flags.StringVarP(&a.Output, "output", "o", "table", "output format: table, json or yaml")
	flags.StringVar(&a.StateDir, "state-dir", a.Getenv("AGENTOS_STATE_DIR", ".agentos"), "directory of the deployment (AGENTOS_STATE_DIR)")
	flags.StringVar(&a.Org, "org", "", "organisation of the deployment to call; the first when left out")
	flags.StringVar(&a.as, "as", "", "role whose key to use: tenant_user, tenant_admin or platform_admin; by default the role that the command needs")
	flags.StringVar(&a.Tenant, "tenant", "", "tenant to act in, to which the key must belong; the key's own, or the deployment's default tenant, when left out")
	flags.StringVar(&a.apiURL, "api-url", "", "URL of the node to call, or of several members with commas between them, instead of the deployment's (AGENTOS_API_URL)")
	flags.StringVar(&a.keyFile, "key-file", "", "file that holds the API key to use (AGENTOS_KEY_FILE)")
	flags.StringVar(&a.caFile, "ca-file", "", "certificates to trust for https, PEM, instead of the system's (AGENTOS_CA_FILE)")
	flags.StringVar(&a.context.name, "context", "", "context to use, instead of the current one (AGENTOS_CONTEXT)")
	root.SetFlagErrorFunc(a.wrongFlag)
	root.AddCommand(a.contextsCommand(), a.loginCommand(), a.logoutCommand(), a.whoamiCommand())
	root.AddCommand(a.Commands(a)...)
	a.standardCommands(root)
	refuseStrangers(root)
	applyGrammar(root)
	a.complete(root)
	root.SetHelpFunc(a.help)
	return root
}

// standardCommands adapts the commands that cobra adds: they get examples, and reject arguments that they would ignore.
func (a *App) standardCommands(root *cobra.Command) {
	root.Version = a.Build.Version
	root.SetVersionTemplate("agentos {{.Version}}\n")
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "completion":
			cmd.Short, cmd.Long = "Print a completion script for a shell", ""
			cmd.Example = "  source <(agentos completion bash)\n  agentos completion zsh > ~/.zfunc/_agentos"
			for _, shell := range cmd.Commands() {
				shell.Short, shell.Long = "Print completions for "+shell.Name(), ""
				shell.Example = "  agentos completion " + shell.Name()
				shell.Args = NoArgs
			}
		case "help":
			cmd.Example = "  agentos help runs create"
			cmd.Run = nil
			cmd.RunE = func(_ *cobra.Command, args []string) error {
				about, rest, err := root.Find(args)
				if err != nil || len(rest) > 0 {
					unknown := fmt.Errorf("agentos has no command %q", strings.Join(args, " "))
					return Fail(ExitUsage, unknown, commandHint(root, args))
				}
				return about.Help()
			}
		}
	}
}

// refuseStrangers makes a command that only contains others reject an unknown subcommand, instead of printing help with exit code
// 0.
func refuseStrangers(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		refuseStrangers(sub)
	}
	if cmd.Run != nil || cmd.RunE != nil || !cmd.HasSubCommands() {
		return
	}
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return UsageError("%s requires a subcommand", cmd.CommandPath())
		}
		return unknownCommand(cmd, args)
	}
}

// Getenv returns an environment variable, or fallback if it is unset or empty.
func (a *App) Getenv(name, fallback string) string {
	if v, ok := a.LookupEnv(name); ok && v != "" {
		return v
	}
	return fallback
}

// globals completes the flags of every command from the environment and the environment file, and checks them.
func (a *App) globals(cmd *cobra.Command) error {
	flags := cmd.Root().PersistentFlags()
	file, err := a.ReadEnvFile()
	if err != nil {
		return err
	}
	for name, v := range a.connectionFlags() {
		if !flags.Changed(name) {
			*v = a.Getenv(node.EnvName(name), file[node.EnvName(name)])
		}
	}
	switch {
	case a.Output == "table", a.Output == "json", a.Output == "csv" && cmd.Name() == "usage":
	case a.Output == "yaml":
		a.Output, a.yaml = "json", true
	case cmd.Name() == "usage":
		return UsageError("invalid --output %q: must be table, json, yaml or csv (lower case)", a.Output)
	default:
		return UsageError("invalid --output %q: must be table, json or yaml", a.Output)
	}
	switch a.as {
	case "", RoleUser, RoleTenantAdmin, RolePlatformAdmin:
	default:
		return UsageError("invalid --as %q: must be tenant_user, tenant_admin or platform_admin", a.as)
	}
	return a.chooseContext(flags)
}

// connectionFlags returns the values that name a node and its key, by their flags.
func (a *App) connectionFlags() map[string]*string {
	return map[string]*string{"api-url": &a.apiURL, "key-file": &a.keyFile, "ca-file": &a.caFile}
}

// ExpectPeer declares that the command's request makes the node contact a peer at once. The request
// is then not retried, and messages about its delay name the peer instead of the node.
func (a *App) ExpectPeer(name string) { a.pinged = name }

// UseAdminListener declares that the command makes admin calls, even with a tenant's key.
func (a *App) UseAdminListener() { a.admin = true }

// RequireAdminListener declares that the command reads what only that listener serves, also in a
// local deployment.
func (a *App) RequireAdminListener() { a.adminOnly = true }

// BecomeDaemon declares that the command runs a node, which exits even if standard error is blocked.
func (a *App) BecomeDaemon() { a.daemon = true }

// Say writes one message for the user to standard error.
func (a *App) Say(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !strings.HasPrefix(text, "error: ") { // which names the user's own command
		text = a.QualifyCommands(text)
	}
	text = "agentos: " + text
	if columns := terminal.Width(a.Err); columns > 0 {
		text = strings.Replace(text, "error: agentos", "error:"+terminal.Unbroken+"agentos", 1) // which isn't advice
		text = strings.Join(terminal.Wrap(text, columns-len(Gap)), "\n"+Gap)
	}
	fmt.Fprintln(a.Err, text)
}

// printFinal calls write, which prints the command's last message. A node waits only briefly for that,
// so that it exits even if nobody reads its standard error.
func (a *App) printFinal(write func()) {
	if !a.daemon {
		write()
		return
	}
	printed := make(chan struct{})
	go func() { write(); close(printed) }()
	select {
	case <-printed:
	case <-time.After(2 * time.Second):
	}
}

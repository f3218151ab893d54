package cli

import (
	"net/url"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
	"github.com/nexixai/agentos/internal/id"
)

func (a *App) contextsCommand() *cobra.Command {
	return Group(
		&cobra.Command{
			Use: "contexts", Short: "Manage contexts: named cluster URLs and keys",
			Long: `A context stores a cluster's URLs and the paths of your keys under a name. Select one with
--context or AGENTOS_CONTEXT, or make it the current one. The current context applies unless
--api-url, --state-dir, --org or their environment variables select something else.`,
			Example: "  agentos contexts put acme --api-url https://agents.acme.example\n" +
				"  agentos runs list --context acme\n  agentos contexts use acme",
		},
		a.contextsSetCommand(), a.contextsUseCommand(), a.contextsListCommand(), a.contextsGetCommand(),
		a.contextsDeleteCommand(),
	)
}

func (a *App) contextsSetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "put CONTEXT",
		Short: "Create or change a context",
		Long: `Create a context from --api-url, --key-file, --ca-file, --tenant and the flags below, or change
the values that you give. An empty value removes one. Commands of a platform administrator use
--admin-url and --admin-key-file if the context has them.

--api-url and --admin-url take several members' URLs, with commas between them. A command calls the first member that
is ready, and moves to the next if that one fails. A request that may have arrived is repeated only if it is a read or
has an idempotency key.`,
		Example: "  agentos contexts put acme --api-url https://a.acme.example,https://b.acme.example\n" +
			"  agentos contexts put acme --key-file sales.key --ca-file api.crt\n" +
			"  agentos contexts put acme --admin-url https://127.0.0.1:8424 --admin-key-file admin.key",
		Args: ExactArgs(1, "one context name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !id.Valid(args[0]) {
				return UsageError("invalid context name %q: must contain only letters, digits, '.', '_' and '-'", args[0])
			}
			var all contexts
			err := a.UserConfig().Change(contextsFile, &all, func() error {
				c := all.Contexts[args[0]]
				c.Name = args[0]
				if err := c.update(cmd); err != nil {
					return err
				}
				if all.Contexts == nil {
					all.Contexts = map[string]NamedContext{}
				}
				all.Contexts[c.Name] = c
				return nil
			})
			if err != nil {
				return err
			}
			return a.PrintDone("saved", args[0])
		},
	}
	cmd.Flags().String("admin-url", "", "URL of the admin listener, if it differs from --api-url")
	cmd.Flags().String("admin-key-file", "", "file that holds a platform administrator's key")
	return cmd
}

// update takes the values of the flags that were given. It checks them now, so that a mistake
// doesn't surface in some later command.
func (c *NamedContext) update(cmd *cobra.Command) error {
	for _, field := range []struct {
		flag  string
		value *string
		check func(string) (string, error)
	}{
		{"api-url", &c.APIURL, checkNodeURL},
		{"admin-url", &c.AdminURL, checkNodeURL},
		{"key-file", &c.KeyFile, checkKeyFile},
		{"admin-key-file", &c.AdminKeyFile, checkKeyFile},
		{"ca-file", &c.CAFile, checkCAFile},
		{"tenant", &c.Tenant, func(tenant string) (string, error) { return tenant, nil }},
	} {
		flag := cmd.Flags().Lookup(field.flag)
		if !flag.Changed {
			continue
		}
		value := flag.Value.String()
		if value != "" {
			var err error
			if value, err = field.check(value); err != nil {
				return UsageError("--%s: %w", field.flag, err)
			}
		}
		*field.value = value
	}
	if c.APIURL == "" && c.AdminURL == "" {
		return UsageError("a context requires --api-url or --admin-url")
	}
	return nil
}

func checkNodeURL(list string) (string, error) {
	urls := apiurls.Split(strings.Trim(list, " ,"))
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
			strings.Contains(u.Host, ",") {
			return "", UsageError("each URL must be of the form https://HOST:PORT")
		}
	}
	return strings.Join(urls, ","), nil
}

// checkKeyFile returns the absolute path of a file that holds a key.
func checkKeyFile(name string) (string, error) {
	if _, err := readKey(name); err != nil {
		return "", err
	}
	return filepath.Abs(name)
}

// checkCAFile returns the absolute path of a file that holds certificates.
func checkCAFile(name string) (string, error) {
	if _, err := trusted(name); err != nil {
		return "", err
	}
	return filepath.Abs(name)
}

func (a *App) contextsUseCommand() *cobra.Command {
	var unset bool
	cmd := &cobra.Command{
		Use:     "use [CONTEXT]",
		Short:   "Make a context the current one",
		Example: "  agentos contexts use acme\n  agentos contexts use --none",
		Args:    cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || unset == (len(args) == 1) {
				return UsageError("agentos contexts use requires one context name, or --none")
			}
			var all contexts
			err := a.UserConfig().Change(contextsFile, &all, func() (err error) {
				if all.Current = ""; !unset {
					all.Current = args[0]
					_, err = all.get(args[0])
				}
				return err
			})
			switch {
			case err != nil:
				return err
			case unset:
				return a.PrintDone("using", "no context")
			case !a.context.current:
				a.Say("warning: AGENTOS_CONTEXT, AGENTOS_API_URL and AGENTOS_STATE_DIR override the current context")
			}
			return a.PrintDone("using", args[0])
		},
	}
	cmd.Flags().BoolVar(&unset, "none", false, "unset the current context, so that commands call the deployment of agentos up")
	return cmd
}

func (a *App) contextsListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the contexts", Example: "  agentos contexts list", Args: NoArgs,
		RunE: func(*cobra.Command, []string) error {
			var all contexts
			if err := a.UserConfig().Read(contextsFile, &all); err != nil {
				return err
			}
			list := []NamedContext{}
			for _, name := range all.names() {
				c, _ := all.get(name)
				list = append(list, c)
			}
			result := struct {
				Current  string         `json:"current"`
				Contexts []NamedContext `json:"contexts"`
			}{all.Current, list}
			return a.PrintResult(result, func(t *Table) {
				for _, c := range list {
					t.Row(c.Name, c.Name == all.Current, c.APIURL, c.AdminURL, c.Tenant)
				}
			}, "context", "current", "api", "admin", "tenant")
		},
	}
}

func (a *App) contextsGetCommand() *cobra.Command {
	return &cobra.Command{
		Use: "get CONTEXT", Short: "Show one context", Example: "  agentos contexts get acme",
		Args: ExactArgs(1, "one context name"),
		RunE: func(_ *cobra.Command, args []string) error {
			var all contexts
			if err := a.UserConfig().Read(contextsFile, &all); err != nil {
				return err
			}
			c, err := all.get(args[0])
			if err != nil {
				return err
			}
			return a.PrintResult(map[string]NamedContext{"context": c}, func(t *Table) {
				t.Row("context", c.Name)
				t.Row("api", c.APIURL)
				t.Row("key file", c.KeyFile)
				t.Row("tenant", c.Tenant)
				t.Row("admin", c.AdminURL)
				t.Row("admin key file", c.AdminKeyFile)
				t.Row("CA file", c.CAFile)
			})
		},
	}
}

func (a *App) contextsDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use: "delete CONTEXT", Short: "Delete a context; its key files stay", Example: "  agentos contexts delete acme",
		Args: ExactArgs(1, "one context name"),
		RunE: func(_ *cobra.Command, args []string) error {
			var all contexts
			err := a.UserConfig().Change(contextsFile, &all, func() error {
				_, err := all.get(args[0])
				if delete(all.Contexts, args[0]); all.Current == args[0] {
					all.Current = ""
				}
				return err
			})
			if err != nil {
				return err
			}
			return a.PrintDone("deleted", args[0])
		},
	}
}

// WarnOfContext says that commands won't call the deployment that was just started.
func (a *App) WarnOfContext() {
	if c, err := a.selectedContext(); err == nil && c != nil {
		a.Say("warning: commands use context %s, not this deployment; to switch, run agentos contexts use --none, or pass "+
			"--org to a single command", c.Name)
	}
}

package cli

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/logins"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/signin"
)

// loginFlags are the flags of "agentos login".
type loginFlags struct {
	device, noBrowser bool
	secretFile        string
	port              uint16
}

func (a *App) loginCommand() *cobra.Command {
	var f loginFlags
	cmd := &cobra.Command{
		Use:   "login [ISSUER]",
		Short: "Sign in with your identity provider; later commands need no key",
		Long: `Sign in with your identity provider, in a browser on this machine. Later commands for the same node or
context then act in your name until "agentos logout", even if the context has keys. If the identity provider ends the
session, they fail. --key-file, AGENTOS_KEY_FILE and --as still choose a key.`,
		Example: "  agentos login --api-url https://agentos.example.com\n  agentos login keycloak --device",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.device && f.port != 0 {
				return UsageError("--port can't be used with --device")
			}
			return a.login(cmd, append(args, "")[0], f)
		},
	}
	cmd.Flags().BoolVar(&f.device, "device", false, "sign in on another device, where you type a code; some identity providers don't allow it")
	cmd.Flags().Uint16Var(&f.port, "port", 0, "port of the redirect URI http://127.0.0.1:PORT/; a free one when left out")
	cmd.Flags().BoolVar(&f.noBrowser, "no-browser", false, "only print the address to open on this machine")
	cmd.Flags().StringVar(&f.secretFile, "client-secret-file", "",
		"file with the client secret, for identity providers that require one, such as Google")
	return cmd
}

// login signs in with an issuer, saves the login, and shows whose it is.
func (a *App) login(cmd *cobra.Command, issuerID string, f loginFlags) error {
	ctx := cmd.Context()
	keyInEnvironment := a.ignoreKey(cmd)
	at, err := a.nodeURL()
	if err != nil {
		return err
	}

	if at.signedIn != nil && at.caFile == at.signedIn.LostCAFile() {
		at.caFile = ""
	}

	s, err := logins.New(loginKeys(at.apiURL)[0], at.caFile, f.secretFile)
	if err != nil {
		return UsageError("%w", err)
	}
	s.Issuer, err = a.chooseIssuer(ctx, at, issuerID)
	if err != nil {
		return err
	}
	p, err := a.logins().Provider(ctx, s)
	if err != nil {
		return err
	}

	session, err := a.signIn(ctx, p, f)
	if err != nil {
		return fmt.Errorf("failed to sign in: %w", err)
	}
	if err := a.checkAccepted(ctx, at, session.Token); err != nil {
		return err
	}

	// The login that this one replaces isn't revoked: at Keycloak, both may belong to one session.
	s.Session = *session
	s.SignedInAt = time.Now().UTC()
	if err := a.logins().Update(func(all logins.Saved) error { all[s.URL] = s; return nil }); err != nil {
		return err
	}
	if err := a.whoami(cmd); err != nil {
		return err
	}

	if session.Refresh == "" {
		a.Say("warning: %s", signin.NotRenewable(session.Ends, "the issuer's login.prompt"))
	}
	if keyInEnvironment {
		a.Say("warning: AGENTOS_KEY_FILE is set, so commands use that key instead of this login")
		return nil
	}
	a.sayWhereLoginApplies(s)
	return nil
}

// ignoreKey makes login and logout disregard a chosen key. It reports whether the environment names
// one, which later commands then use.
func (a *App) ignoreKey(cmd *cobra.Command) (inEnvironment bool) {
	inEnvironment = a.keyFile != "" && !cmd.Flags().Changed("key-file")
	a.keyFile = ""
	a.as = ""
	return inEnvironment
}

// signIn waits until somebody has signed in at the provider.
func (a *App) signIn(ctx context.Context, p *signin.Provider, f loginFlags) (*signin.Session, error) {
	if !f.device {
		return a.signInByBrowser(ctx, p, f.port, !f.noBrowser)
	}
	return p.Device(ctx, func(address, code string) {
		a.Say("open %s and enter the code %s", Escape(address), Escape(code))
	})
}

// checkAccepted returns the node's refusal of a new token. Such a login isn't saved, because it would
// replace a key or a login that works.
func (a *App) checkAccepted(ctx context.Context, at target, token string) error {
	o, err := a.anonymousOptions(at)
	if err != nil {
		return err
	}

	o.Key = token
	c, err := client.New(*o)
	if err != nil {
		return err
	}
	defer c.Close()

	a.byToken = true
	_, err = c.WhoAmI(ctx)
	if fault.Is(err, fault.Unauthorized) || fault.Is(err, fault.Forbidden) {
		return err
	}
	return nil
}

// sayWhereLoginApplies says which contexts use a new login in place of their keys, and warns if the
// current context doesn't use it.
func (a *App) sayWhereLoginApplies(s *logins.Login) {
	all, err := a.readContexts()
	if err != nil {
		return // commands that need the file report this
	}

	current := a.Getenv("AGENTOS_CONTEXT", all.Current)
	for _, name := range all.names() {
		named := all.Contexts[name]
		applies := slices.Contains(all.loginURLs(&named), s.URL)

		commands := "commands"
		if named.APIURL != "" && !slices.Contains(loginKeys(named.APIURL), s.URL) {
			commands = "admin commands"
		}

		switch {
		case applies && named.hasKey():
			a.Say("%s with context %s now act as you, instead of using its keys; to use a key, which "+
				"schedules require, add --as ROLE or --key-file FILE", commands, Escape(name))
		case !applies && name == current && a.calledContext == "":
			a.Say("warning: the current context %s doesn't use this login; pass --api-url %s to each command, or "+
				"sign in without that flag", Escape(name), Escape(s.URL))
		}
	}
}

// chooseIssuer returns the issuer with this name, or the only one.
func (a *App) chooseIssuer(ctx context.Context, at target, name string) (one client.SignIn, err error) {
	o, err := a.anonymousOptions(at)
	if err != nil {
		return one, err
	}
	c, err := client.New(*o)
	if err != nil {
		return one, UsageError("%w", err)
	}
	defer c.Close()
	all, err := c.SignIns(ctx)
	if err != nil {
		return one, err
	}
	var names []string
	for _, i := range all {
		if i.IssuerID == name || name == "" && len(all) == 1 {
			return i, nil
		}
		names = append(names, Escape(i.IssuerID))
	}
	switch {
	case len(all) == 0:
		return one, Fail(ExitNotFound, fmt.Errorf("%s has no identity provider configured for sign-in", at.apiURL),
			"an administrator can add an identity provider with agentos issuers put")
	case name == "":
		return one, UsageError("multiple issuers are configured; specify one of %s", strings.Join(names, ", "))
	}
	return one, UsageError("issuer %q is not available for sign-in; available issuers: %s", name, strings.Join(names, ", "))
}

// signInByBrowser waits until somebody has signed in in a browser on this machine.
func (a *App) signInByBrowser(ctx context.Context, p *signin.Provider, port uint16, open bool) (*signin.Session, error) {
	var attempt signin.Attempt
	back, err := a.AwaitRedirect(ctx, port, open, func(redirect string) (string, string, error) {
		attempt = p.Begin(redirect)
		return attempt.URL, attempt.State, nil
	})
	if err != nil {
		return nil, err
	}
	return p.Finish(ctx, attempt, back)
}

// AwaitRedirect sends a browser to the address that begin returns, and returns the parameters with
// which it comes back to a port of this machine; 0 means a free one.
func (a *App) AwaitRedirect(
	ctx context.Context, port uint16, open bool, begin func(redirect string) (address, state string, err error),
) (url.Values, error) {
	return logins.AwaitRedirect(ctx, port, begin, func(address string) {
		if open && logins.OpenBrowser(ctx, address) == nil {
			a.Say("sign in with your browser; if it didn't open, visit %s", Escape(address))
		} else {
			a.Say("to sign in, open %s", Escape(address))
		}
	})
}

func (a *App) whoamiCommand() *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show who you are signed in as, and where", Example: "  agentos whoami", Args: NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.whoami(cmd) },
	}
}

func (a *App) whoami(cmd *cobra.Command) error {
	return a.WithConn(RoleAny, func(c *Conn) error {
		me, err := c.WhoAmI(cmd.Context())
		if err != nil {
			return err
		}

		return a.PrintResponse(c, func(t *Table) {
			t.Row("organisation", me.Organization)
			t.Row("node", strings.TrimSuffix(c.answer.URL, "/v1/whoami"))
			identityRows(t, me)
		})
	})
}

func identityRows(t *Table, i *client.Identity) {
	t.Row("principal", i.Auth.Principal.ID)
	if i.Auth.Principal.DisplayName != "" {
		t.Row("name", i.Auth.Principal.DisplayName)
	}
	t.Row("tenant", i.Auth.TenantID)
	t.Row("roles", strings.Join(i.Auth.Roles, ", "))
	if len(i.Auth.AgentIDs) > 0 {
		t.Row("agents", strings.Join(i.Auth.AgentIDs, ", "))
	}
	if i.Auth.Login != nil {
		t.Row("signed in with", i.Auth.Login.IssuerID+", rule "+i.Auth.Login.Rule)
	} else {
		t.Row("key", i.KeyID)
	}
	if i.ExpiresAt != nil {
		t.Row("expires", *i.ExpiresAt)
	}
	for _, b := range i.Budgets {
		t.Row(b.Per+" budget", fmt.Sprintf("%s of %s USD left; resets %s (%s)",
			FormatDollars(b.Remaining), FormatDollars(b.Limit), b.ResetsAt.Format(time.RFC3339), b.BudgetID))
	}
}

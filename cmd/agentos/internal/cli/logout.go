package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/logins"
)

func (a *App) logoutCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Sign out from a cluster",
		Long: `Delete the logins for all URLs of the cluster, and revoke them at the identity provider. If no context,
URL or deployment selects a cluster, all logins end. Commands then use the context's keys again, if it has any.`,
		Example: "  agentos logout",
		Args:    NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.logout(cmd) },
	}
}

// logout deletes the logins first, so that they end even if the provider can't be reached.
func (a *App) logout(cmd *cobra.Command) error {
	keyInEnvironment := a.ignoreKey(cmd)
	urls, err := a.logoutURLs()
	if err != nil {
		return err
	}

	var ended []*logins.Login
	var remaining []string
	err = a.logins().Update(func(all logins.Saved) error {
		for _, url := range urls {
			if s := all[url]; s != nil {
				ended = append(ended, s)
				delete(all, url)
			}
		}
		remaining = all.URLs()
		return nil
	})
	if err != nil {
		return err
	}

	for _, s := range ended {
		if err := a.logins().Revoke(cmd.Context(), s); err != nil {
			a.Say("warning: the login for %s was deleted, but not revoked: %s; end its session at the identity provider",
				Escape(s.URL), Escape(err.Error()))
		}
	}
	if len(ended) == 0 && a.Output != "json" {
		a.Say("you were not signed in at %s", Escape(urls[0]))
	} else if err := a.PrintDone("signed out of", urls[0]); err != nil {
		return err
	}

	if len(remaining) > 0 {
		a.Say("you are still signed in at %s; to sign out there, pass the URL as --api-url", Escape(strings.Join(remaining, ", ")))
	}
	if keyInEnvironment {
		a.Say("commands still work with the key in AGENTOS_KEY_FILE")
	}
	a.sayContextsWithKeys(urls)
	return nil
}

// logoutURLs returns the URLs whose logins end. The first is the one that the command calls.
func (a *App) logoutURLs() ([]string, error) {
	at, err := a.nodeURL()
	if errors.Is(err, fleet.ErrNoDeployment) && a.context.current {
		saved, _ := a.logins().List() // nodeURL has read them without an error
		if len(saved) > 0 {
			return saved.URLs(), nil
		}
	}
	if err != nil {
		return nil, err
	}

	urls := slices.Concat(loginKeys(at.apiURL), at.clusterURLs)
	if a.calledContext != "" {
		return urls, nil
	}

	// Contexts tell which other URLs belong to the same cluster.
	for _, named := range a.contextsAt(urls) {
		urls = append(urls, loginKeys(named.APIURL, named.AdminURL)...)
	}
	return urls, nil
}

// contextsAt returns the contexts for which a login at one of these URLs counts.
func (a *App) contextsAt(urls []string) (found []NamedContext) {
	all, err := a.readContexts()
	if err != nil {
		return nil // commands that need the file report this
	}

	for _, name := range all.names() {
		named, _ := all.get(name)
		if overlap(urls, all.loginURLs(&named)) {
			found = append(found, named)
		}
	}
	return found
}

// sayContextsWithKeys names the contexts with which commands for these URLs keep working.
func (a *App) sayContextsWithKeys(urls []string) {
	for _, named := range a.contextsAt(urls) {
		if named.hasKey() {
			a.Say("commands with context %s still work, with its keys", Escape(named.Name))
		}
	}
}

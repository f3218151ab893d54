package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/logins"
)

// target is the node that a command calls, with the files of the key and of the CA certificates for it.
// apiURL may list several members, with commas between them.
type target struct {
	apiURL, keyFile, caFile string
	tenant                  string
	publicURL               string // the context's API URL, which names the cluster's hosts

	signedIn *logins.Login // in the place of keyFile
	// overridesKey says that the context has a key, which signedIn replaces.
	overridesKey bool
	// clusterURLs are all known URLs of the cluster, in the form of loginKeys.
	clusterURLs []string

	// public is the target at the context's API URLs, if apiURL is its admin URL and they have a credential.
	public *target
}

// target finds in the context, or else in the deployment, what neither flags nor the environment name.
// docs/reference/issuers.md has the order of the credentials.
func (a *App) target(role string) (target, error) {
	anyKey := role == RoleAny
	if anyKey {
		role = RoleUser
	}
	if role == RoleUser && a.needsTenantAdmin {
		role = RoleTenantAdmin
	}

	at := target{apiURL: a.apiURL, keyFile: a.keyFile, caFile: a.caFile, tenant: a.Tenant}
	named, err := a.selectedContext()
	if err != nil {
		return at, err
	}

	var saved logins.Saved // stays empty if the user has asked for a key
	if !a.keyChosen() {
		saved, err = a.logins().List()
		if err != nil {
			return at, Fail(ExitFailed, err, "delete that file to sign out, or choose a key with --as or --key-file")
		}
	}

	if named != nil {
		public := at
		err = a.fillFromContext(&at, named, saved, role, anyKey)

		callsAdminURL := a.apiURL == "" && at.apiURL == named.AdminURL
		hasPublicURL := named.APIURL != "" && !overlap(loginKeys(named.APIURL), loginKeys(named.AdminURL))
		needsAdminURL := a.admin || a.adminOnly
		if err == nil && callsAdminURL && hasPublicURL && !needsAdminURL {
			public.apiURL = named.APIURL
			if a.fillFromContext(&public, named, saved, role, anyKey) == nil {
				at.public = &public
			}
		}
		return at, err
	}

	at.clusterURLs = loginKeys(at.apiURL)
	at.useLogin(saved, at.clusterURLs)
	if at.complete() {
		return at, nil
	}

	access, err := fleet.ReadAccess(a.StateDir)
	if errors.Is(err, fleet.ErrNoDeployment) {
		err = a.fillFromOnlyLogin(&at, saved, err)
		return at, err
	}
	if err != nil {
		return at, err
	}

	err = a.fillFromDeployment(&at, access, saved, cmp.Or(a.as, role))
	return at, err
}

// keyChosen reports whether a flag or the environment asks for a key, so that no login applies.
func (a *App) keyChosen() bool { return a.keyFile != "" || a.as != "" }

// complete reports whether the target has both a node and a credential.
func (at *target) complete() bool {
	hasCredential := at.keyFile != "" || at.signedIn != nil
	return at.apiURL != "" && hasCredential
}

// useLogin chooses the latest login at the given URLs, in place of any key. A login of an earlier
// release is chosen only for the URL that is called, and only if there is no key.
func (at *target) useLogin(saved logins.Saved, urls []string) {
	at.signedIn = saved.Latest(urls)
	if at.signedIn != nil {
		at.keyFile = ""
		at.caFile = cmp.Or(at.caFile, at.signedIn.CAFile)
		return
	}

	if at.keyFile == "" {
		at.signedIn = saved.First(loginKeys(at.apiURL))
	}
}

// fillFromContext completes the target from a context. anyKey says that the command's role is RoleAny.
func (a *App) fillFromContext(at *target, named *NamedContext, saved logins.Saved, role string, anyKey bool) error {
	if a.admin {
		at.apiURL = cmp.Or(at.apiURL, named.AdminURL)
	}
	named.fill(at, role, a.as)
	a.calledContext = named.Name
	at.clusterURLs = loginKeys(at.apiURL, named.APIURL, named.AdminURL)

	all, err := a.readContexts()
	if err != nil {
		return err
	}

	// An admin URL may be a tunnel that has led to another cluster, so its login goes to no other URL.
	urls := all.loginURLs(named)
	if !overlap(loginKeys(at.apiURL), loginKeys(named.AdminURL)) {
		urls = loginKeys(named.APIURL)
	}
	at.useLogin(saved, slices.Concat(loginKeys(a.apiURL), urls))

	isCurrentLogin := at.signedIn != nil && !at.signedIn.Legacy()
	at.overridesKey = isCurrentLogin && named.hasKey()
	if anyKey && isCurrentLogin {
		at.tenant = a.Tenant // whoami must work for a person of another tenant
	}
	if anyKey && !at.complete() && a.as == "" {
		at.keyFile = named.AdminKeyFile
		at.tenant = a.Tenant // the context's tenant belongs to its other key
	}

	if !at.complete() {
		return named.errNoKey(cmp.Or(a.as, role))
	}
	return nil
}

// fillFromOnlyLogin completes the target from the only saved login, if nothing else can name a cluster.
// Otherwise it returns noDeployment, with a hint.
func (a *App) fillFromOnlyLogin(at *target, saved logins.Saved, noDeployment error) error {
	all, err := a.readContexts()
	if err != nil || !a.context.current || len(all.Contexts) > 0 {
		return a.hintAtContexts(noDeployment)
	}

	if len(saved) > 1 {
		hint := "you are signed in at " + Escape(strings.Join(saved.URLs(), " and ")) +
			": choose one with --api-url, or save a context with agentos contexts put"
		return Fail(ExitNotFound, noDeployment, hint)
	}

	only := saved.Latest(saved.URLs())
	if only == nil {
		return noDeployment
	}

	at.apiURL = only.URL
	at.clusterURLs = saved.URLs()
	at.useLogin(saved, at.clusterURLs)
	return nil
}

// fillFromDeployment completes the target from the deployment of "agentos up".
func (a *App) fillFromDeployment(at *target, access *fleet.Access, saved logins.Saved, role string) error {
	org, err := access.Organization(a.Org)
	if err != nil {
		return UsageError("%w", err)
	}

	if at.apiURL == "" {
		if len(org.Nodes) == 0 {
			return fmt.Errorf("organisation %s has no node", org.Name)
		}

		var urls []string
		for _, n := range org.Nodes {
			at.clusterURLs = append(at.clusterURLs, loginKeys(n.APIURL, n.AdminURL)...)
			if a.adminOnly {
				n.APIURL = n.AdminURL
			}
			urls = append(urls, n.APIURL)
		}
		at.apiURL = strings.Join(urls, ",")
		if at.caFile == "" && org.CAFile != nil {
			at.caFile = *org.CAFile
		}
		at.useLogin(saved, at.clusterURLs)
	}
	if at.complete() {
		return nil
	}

	tenant := a.Tenant
	if role == RolePlatformAdmin {
		tenant = ""
	}
	at.keyFile, err = org.Key(tenant, role)
	if err != nil {
		return Fail(ExitNotFound, err, "pass a key with --key-file, or create a key with agentos keys create")
	}
	return nil
}

// nodeURL returns the node that a command calls, whether or not there is a credential for it.
func (a *App) nodeURL() (target, error) {
	at, err := a.target(RoleUser)
	if at.apiURL != "" {
		return at, nil
	}
	return at, err
}

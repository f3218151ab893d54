package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/userconfig"
	"github.com/nexixai/agentos/node"
)

const contextsFile = userconfig.Contexts

// NamedContext says which cluster commands call, and with which keys. It holds paths, never keys.
type NamedContext struct {
	Name    string `json:"name"`
	APIURL  string `json:"api_url,omitempty"`
	KeyFile string `json:"key_file,omitempty"`
	CAFile  string `json:"ca_file,omitempty"`
	Tenant  string `json:"tenant,omitempty"`
	// AdminURL and AdminKeyFile serve the commands of a platform administrator, which have a
	// listener of their own in production.
	AdminURL     string `json:"admin_url,omitempty"`
	AdminKeyFile string `json:"admin_key_file,omitempty"`
}

// contexts is the content of contextsFile.
type contexts struct {
	Current  string                  `json:"current,omitempty"`
	Contexts map[string]NamedContext `json:"contexts"`
}

func (c *contexts) names() []string { return slices.Sorted(maps.Keys(c.Contexts)) }

// readContexts returns the saved contexts.
func (a *App) readContexts() (*contexts, error) {
	all := new(contexts)
	err := a.UserConfig().Read(contextsFile, all)
	return all, err
}

// loginURLs returns the URLs at which a login counts for a context. An admin URL that another cluster's
// context has too is left out: it is the end of a tunnel, and the login may be for that cluster.
func (c *contexts) loginURLs(named *NamedContext) []string {
	own := loginKeys(named.APIURL)
	admin := loginKeys(named.AdminURL)
	if len(own) == 0 {
		return admin
	}

	for _, other := range c.Contexts {
		if overlap(own, loginKeys(other.APIURL)) {
			continue
		}
		shared := loginKeys(other.AdminURL)
		admin = slices.DeleteFunc(admin, func(url string) bool { return slices.Contains(shared, url) })
	}
	return slices.Concat(own, admin)
}

// overlap reports whether two lists have a URL in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(url string) bool { return slices.Contains(b, url) })
}

// hasKey reports whether the context names any key.
func (c *NamedContext) hasKey() bool { return c.KeyFile != "" || c.AdminKeyFile != "" }

// get returns a context, or an error that lists those that exist.
func (c *contexts) get(name string) (NamedContext, error) {
	found, ok := c.Contexts[name]
	if ok {
		found.Name = name
		return found, nil
	}
	hint := "create a context with agentos contexts put"
	if len(c.Contexts) > 0 {
		hint = "available contexts: " + Escape(strings.Join(c.names(), ", "))
	}
	return found, Fail(ExitNotFound, fmt.Errorf("context %q not found", name), hint)
}

// contextChoice is how a command line selects its context.
type contextChoice struct {
	name string // from --context or AGENTOS_CONTEXT
	// current says that nothing else selects a cluster, so that the current context applies.
	current bool
}

// chooseContext decides which context applies. Flags win over the environment, and both win over
// the current context. A context's key goes to another node only if --context and --api-url both
// say so.
func (a *App) chooseContext(flags *pflag.FlagSet) error {
	deployment := flags.Changed("state-dir") || flags.Changed("org")
	switch {
	case a.context.name != "" && deployment:
		return UsageError("--context can't be used with --state-dir or --org")
	case a.context.name != "":
	case deployment || flags.Changed("api-url"):
	default:
		a.context.name = a.Getenv("AGENTOS_CONTEXT", "")
		a.context.current = a.context.name == "" && a.apiURL == "" && a.Getenv("AGENTOS_STATE_DIR", "") == ""
	}
	if a.context.name != "" {
		for name, v := range a.connectionFlags() {
			if !flags.Changed(name) {
				*v = "" // what the environment names belongs to another cluster
			}
		}
	}
	return nil
}

// ContextGiven reports whether the command line has --context.
func (a *App) ContextGiven() bool { return a.tree.PersistentFlags().Changed("context") }

// BorrowsContext reports whether root uses the current context of sudo's caller, because nothing names a cluster.
func (a *App) BorrowsContext() bool { return a.context.current && a.UserConfig().BorrowsContexts() }

// NamesCluster reports whether a context, a URL or the only saved login applies, instead of the deployment.
func (a *App) NamesCluster() bool {
	c, err := a.selectedContext()
	if c != nil || err != nil || a.apiURL != "" {
		return true
	}

	_, err = fleet.ReadAccess(a.StateDir)
	if !errors.Is(err, fleet.ErrNoDeployment) {
		return false
	}

	at, _ := a.target(RoleAny)
	return at.signedIn != nil
}

// AddContext saves c unless its name is taken by a different context. A new one becomes the current
// context if there is none. current reports whether commands now use c without further flags.
func (a *App) AddContext(c NamedContext) (current bool, err error) {
	var all contexts
	err = a.UserConfig().ChangeOwn(contextsFile, &all, func() error {
		if old, taken := all.Contexts[c.Name]; taken && old != c {
			return fmt.Errorf("refusing to overwrite context %s, which already exists with different settings", c.Name)
		} else if !taken {
			all.Current = cmp.Or(all.Current, c.Name)
		}
		if all.Contexts == nil {
			all.Contexts = map[string]NamedContext{}
		}
		all.Contexts[c.Name] = c
		return nil
	})
	return err == nil && all.Current == c.Name && a.context.current, err
}

// SavedContext returns the context with this name, or an empty one.
func (a *App) SavedContext(name string) (NamedContext, error) {
	all, err := a.readContexts()
	return all.Contexts[name], err
}

// RefreshContext lets change edit the saved context that has c's name and admin key file, if there is one.
func (a *App) RefreshContext(c NamedContext, change func(*NamedContext)) error {
	all, err := a.readContexts()
	if err != nil || all.Contexts[c.Name].AdminKeyFile != c.AdminKeyFile {
		return err
	}

	all = new(contexts)
	return a.UserConfig().Change(contextsFile, all, func() error {
		if saved, found := all.Contexts[c.Name]; found {
			change(&saved)
			all.Contexts[c.Name] = saved
		}
		return nil
	})
}

// KeyDir returns the directory for the keys of a context, beside the file of contexts.
func (a *App) KeyDir(contextName string) (string, error) {
	dir, err := a.UserConfig().Path(contextName)
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// DialAdmin returns a client for the admin listener of c, whatever flags and environment name.
func (a *App) DialAdmin(c NamedContext) (*client.Client, error) {
	o, err := a.clientOptions(c.adminTarget())
	if err != nil {
		return nil, err
	}
	return client.New(*o)
}

// DialAdminOnce is DialAdmin for optional calls, which are neither retried nor reported.
func (a *App) DialAdminOnce(c NamedContext) (*client.Client, error) {
	o, err := a.clientOptions(c.adminTarget())
	if err != nil {
		return nil, err
	}

	o.Retries = -1
	o.Delayed = nil
	return client.New(*o)
}

func (c *NamedContext) adminTarget() target {
	return target{apiURL: c.AdminURL, keyFile: c.AdminKeyFile, caFile: c.CAFile, publicURL: c.APIURL}
}

// selectedContext returns the context that applies to this command line, or nil. The file is read
// only here, so that a damaged one doesn't affect commands that call no node.
func (a *App) selectedContext() (*NamedContext, error) {
	if a.context.name == "" && !a.context.current {
		return nil, nil
	}
	var all contexts
	if err := a.UserConfig().Read(contextsFile, &all); err != nil {
		return nil, err
	}
	name := cmp.Or(a.context.name, all.Current)
	if name == "" {
		return nil, nil
	}
	found, err := all.get(name)
	if err == nil {
		err = a.UserConfig().CheckBorrowed(name, found.KeyFile, found.AdminKeyFile, found.CAFile)
	}
	return &found, err
}

// hintAtContexts names the saved contexts if err says that there is no deployment, and none is current.
func (a *App) hintAtContexts(err error) error {
	if !errors.Is(err, fleet.ErrNoDeployment) || !a.context.current {
		return err
	}

	all, unreadable := a.readContexts()
	if unreadable != nil || len(all.Contexts) == 0 {
		return err
	}
	return Fail(ExitNotFound, err, "no current context: use --context NAME, or run agentos contexts use NAME; available "+
		"contexts: "+Escape(strings.Join(all.names(), ", ")))
}

// fill completes what flags have left open, for a command that needs the given role. as is the
// role whose key the user asked for, or "".
func (c *NamedContext) fill(at *target, role, as string) {
	apiURL, keyFile := cmp.Or(c.APIURL, c.AdminURL), c.KeyFile
	if role == RolePlatformAdmin {
		apiURL = cmp.Or(c.AdminURL, c.APIURL)
	}
	if cmp.Or(as, role) == RolePlatformAdmin {
		keyFile = cmp.Or(c.AdminKeyFile, c.KeyFile)
	} else if at.keyFile == "" {
		at.tenant = cmp.Or(at.tenant, c.Tenant)
	}
	at.apiURL = cmp.Or(at.apiURL, apiURL)
	at.keyFile = cmp.Or(at.keyFile, keyFile)
	at.caFile = cmp.Or(at.caFile, c.CAFile)
	at.publicURL = c.APIURL
}

// errNoKey is the error for a context that has no key for a command.
func (c *NamedContext) errNoKey(role string) error {
	flag := "--key-file"
	if role == RolePlatformAdmin {
		flag = "--admin-key-file"
	}
	return Fail(ExitNotFound, fmt.Errorf("context %s has no API key with the required role", c.Name),
		fmt.Sprintf("add a key with agentos contexts put %s %s FILE, or sign in with agentos login", c.Name, flag))
}

// DefaultTenant returns the tenant of --tenant, of the context, of the login or of the deployment, or "".
func (a *App) DefaultTenant(ctx context.Context) (tenantID string, err error) {
	named, err := a.selectedContext()
	if err != nil || a.Tenant != "" {
		return a.Tenant, err
	}

	if named == nil || named.Tenant == "" {
		tenantID, err = a.loginTenant(ctx)
		if tenantID != "" || err != nil {
			return tenantID, err
		}
	}

	switch {
	case named == nil && a.apiURL == "":
		return node.DefaultTenantID, nil
	case named == nil:
		return "", nil
	case named.Tenant != "" || named.KeyFile == "" || a.keyFile != "" || a.as != "":
		return named.Tenant, nil
	}
	err = a.WithConn(RoleUser, func(c *Conn) error {
		who, err := c.WhoAmI(ctx)
		if err == nil && !slices.Contains(who.Auth.Roles, RolePlatformAdmin) {
			tenantID = who.Auth.TenantID
		}
		return err
	})
	return tenantID, err
}

// loginTenant returns the tenant of the person who is signed in. It returns "" if commands use a key or
// a login of an earlier release, and for the platform's own tenant.
func (a *App) loginTenant(ctx context.Context) (tenantID string, err error) {
	at, _ := a.target(RoleAny)
	if at.signedIn == nil || at.signedIn.Legacy() {
		return "", nil
	}

	err = a.WithConn(RoleAny, func(c *Conn) error {
		who, err := c.WhoAmI(ctx)
		if err == nil && who.Auth.TenantID != node.PlatformTenantID {
			tenantID = who.Auth.TenantID
		}
		return err
	})
	return tenantID, err
}

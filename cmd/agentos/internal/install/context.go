package install

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// access is a saved context, with the directory of its keys.
type access struct {
	cli.NamedContext
	TenantID string `json:"tenant_id"`
	KeyDir   string `json:"key_dir"`
	// Saved is false if the user has another context of that name.
	Saved   bool `json:"saved"`
	Current bool `json:"current"`

	// standard is the context without the user's changes.
	standard cli.NamedContext
	// formerURLs are the API URLs that these commands have last chosen, or "".
	formerURLs string
}

func (c *access) summary() string {
	if !c.Saved {
		return "not saved; its keys are in " + c.KeyDir
	}

	text := fmt.Sprintf("%s, for %s; its keys are in %s", c.Name, c.TenantID, c.KeyDir)
	if !c.Current {
		text += "; select it with: agentos contexts use " + c.Name
	}
	return text
}

// ContextCommand returns "node context".
func ContextCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "context",
		Short: "Issue keys and save a context on a member's machine",
		Long: `Save a context for the cluster of this machine's node, and print how to use it from a workstation. It works on
any member, and needs no API key. The context belongs to the user who has called sudo.

The command issues a platform administrator's key, and keys for the tenant tnt_main (or --tenant), which it creates if
necessary. The audit log records that as platform.recover. A repeat keeps valid keys, and updates the members' addresses
and the certificate. Values that you have changed in the context stay. If the organisation's name belongs to the context
of another cluster, the new one gets a number, as in acme-2.`,
		Example: "  sudo agentos node context\n  agentos node context --config b/node.yaml --tenant tnt_shop",
		Args:    cli.NoArgs,
		RunE: onMachine(a, 0, func(ctx context.Context, s *session, _ []string) error {
			if err := checkTenant(a.Tenant); err != nil {
				return err
			}

			view, err := s.describeProduction(ctx)
			if err != nil {
				return err
			}

			saved, err := s.saveContext(ctx, view, nil, "")
			if err != nil {
				return err
			}
			return s.printContext(saved)
		}),
	}

	configFlag(cmd)
	return cmd
}

func checkTenant(tenantID string) error {
	ownFile := tenantID+".key" != production.AdminKey && tenantID+".key" != production.OwnerKey
	usable := id.Valid(tenantID) && ownFile
	if tenantID != "" && !usable {
		return cli.UsageError("invalid --tenant %q: must be an id such as %s", tenantID, FirstTenantID)
	}
	return nil
}

// asCaller calls do with the rights and the home directory of the user who has called sudo.
func (s *session) asCaller(do func() error) error {
	caller := machine.SudoCaller(s.a.Getenv)
	if caller == nil || caller.Home == "" { // the files then go to the process's own home directory
		return do()
	}

	lookup := s.a.LookupEnv
	defer func() { s.a.LookupEnv = lookup }()

	s.a.LookupEnv = func(name string) (string, bool) {
		if name == "HOME" {
			return caller.Home, true
		}
		return lookup(name)
	}
	return caller.Do(do)
}

// warnOfOtherHome says if the caller of sudo, or root's shell, won't find the context.
func (s *session) warnOfOtherHome() {
	caller := machine.SudoCaller(s.a.Getenv)
	if caller == nil || s.a.Getenv("XDG_CONFIG_HOME", "") != "" {
		return
	}

	name := s.a.Getenv("SUDO_USER", "the caller of sudo")
	switch {
	case caller.Home == "":
		s.say("warning: the home directory of %s is unknown, so the context is root's; "+
			"for your own, run sudo SUDO_HOME=$HOME agentos node context", name)
	case caller.Home != s.a.Getenv("HOME", "") && s.a.UserConfig().HasContexts():
		s.say("the context belongs to %s; root has contexts of its own, so run further commands as %[1]s", name)
	}
}

// saveContext issues the keys that the caller lacks, and saves a context with the members and further
// hosts. firstKey is a platform administrator's key, or "".
func (s *session) saveContext(ctx context.Context, view *client.Cluster, hosts []production.Host, firstKey string) (c *access, err error) {
	chain, err := s.chain()
	if err != nil {
		return nil, err
	}

	s.warnOfOtherHome()

	adminKey := ""
	err = s.asCaller(func() error {
		if c, err = s.findAccess(view, chain); err != nil {
			return err
		}

		if c.Name != s.options.Organization && !exists(c.AdminKeyFile) {
			s.say("your context %s doesn't trust this node, so the new one is %s; if both are for the same cluster, "+
				"give the former the new CA with agentos contexts put %[1]s --ca-file FILE", s.options.Organization, c.Name)
		}

		c.APIURL = strings.Join(apiURLs(view.Members, hosts), ",")
		c.AdminURL = "https://" + dialable(s.options.AdminListen)
		adminKey, err = s.validAdminKey(ctx, c, chain)
		return err
	})
	if err != nil {
		return nil, err
	}

	adminKey = cmp.Or(adminKey, firstKey)
	if adminKey == "" {
		if adminKey, err = s.recoverAdminKey(ctx); err != nil {
			return nil, err
		}
	}

	return c, s.asCaller(func() error { return s.writeContext(ctx, c, chain, adminKey) })
}

func apiURLs(members []client.Member, hosts []production.Host) (urls []string) {
	for _, m := range members {
		if strings.HasPrefix(m.APIURL, "https:") { // a misconfigured member must not get a key in the clear
			urls = append(urls, m.APIURL)
		}
	}
	for _, host := range hosts {
		urls = append(urls, host.APIURL())
	}
	return unique(urls)
}

// dialable returns where this machine reaches one of its listeners.
func dialable(listen string) string {
	host, port, _ := net.SplitHostPort(listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// dialAdmin returns a client for the node's admin listener, which must have the certificate in chain.
func (s *session) dialAdmin(c *access, chain production.Chain, key string) (*client.Client, error) {
	roots := x509.NewCertPool()
	for _, certificate := range chain {
		roots.AddCert(certificate)
	}

	names := []string{production.HostAt(s.options.APIAdvertise).Name, "127.0.0.1"}
	return client.New(client.Options{BaseURL: c.AdminURL, Key: key, RootCAs: roots, ServerNames: names})
}

// validAdminKey returns the key that the caller has from an earlier run, or "". If the cluster refuses it,
// the directory is set aside, because its keys may be those of another cluster with the same name.
func (s *session) validAdminKey(ctx context.Context, c *access, chain production.Chain) (string, error) {
	key, err := textfile.ReadKey(c.AdminKeyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	admin, err := s.dialAdmin(c, chain, key)
	if err != nil {
		return "", err
	}
	defer admin.Close()

	if _, err := admin.WhoAmI(ctx); !fault.Is(err, fault.Unauthorized) {
		return key, err
	}

	aside := c.KeyDir + "." + time.Now().UTC().Format("20060102-150405")
	s.say("the cluster refuses the key in %s, so that directory is now %s", c.KeyDir, aside)
	return "", durable.Rename(c.KeyDir, aside)
}

func (s *session) recoverAdminKey(ctx context.Context) (key string, err error) {
	err = s.call(ctx, func(c *cli.Conn) error {
		recovered, err := c.RecoverAdmin(ctx, false)
		if err == nil {
			key = recovered.Key.Secret
		}
		return err
	})
	return key, err
}

// writeContext writes the context's files, creates its tenant, and saves it.
func (s *session) writeContext(ctx context.Context, c *access, chain production.Chain, adminKey string) error {
	if !exists(c.AdminKeyFile) || !exists(c.KeyFile) {
		s.m.Changed = true
	}

	if err := durable.MkdirAll(c.KeyDir, 0o700); err != nil {
		return err
	}
	if err := node.WriteFile(c.CAFile, chain.PEM(), 0o644); err != nil { // first: it says whose keys these are
		return err
	}
	if err := node.WriteFile(c.AdminKeyFile, []byte(adminKey+"\n"), 0o600); err != nil {
		return err
	}

	if chain.Generated() {
		c.CAFile = filepath.Join(c.KeyDir, production.TrustFile)
		if err := node.WriteFile(c.CAFile, chain.Trusted().PEM(), 0o644); err != nil {
			return err
		}
	}

	if !chain.Generated() && verifies(nil, chain) {
		c.CAFile = "" // so that the context survives renewals
	} else if len(chain) == 1 && !chain.Generated() {
		s.say("warning: %s lacks its CA's certificate, so the context trusts only this certificate; "+
			"name your CA with agentos contexts put %s --ca-file FILE", s.options.APITLSCertFile, c.Name)
	}

	admin, err := s.dialAdmin(c, chain, adminKey)
	if err != nil {
		return err
	}
	defer admin.Close()

	if err := CreateFirstTenant(ctx, admin, c.NamedContext, c.TenantID, filepath.Join(c.KeyDir, production.OwnerKey)); err != nil {
		return err
	}

	c.standard = c.NamedContext
	err = s.a.RefreshContext(c.standard, func(saved *cli.NamedContext) {
		c.merge(*saved, s.a.Tenant != "")
		s.m.Changed = s.m.Changed || *saved != c.NamedContext
		*saved = c.NamedContext
	})
	if err != nil {
		return err
	}
	if err := c.recordURLs(c.standard.APIURL); err != nil {
		return err
	}

	c.Current, err = s.a.AddContext(c.NamedContext)
	c.Saved = err == nil
	if !c.Saved {
		s.say("warning: %v; to replace it, run agentos contexts delete %s, and then agentos node context", err, c.Name)
	}
	return nil
}

// updateContext gives the caller's context for this cluster the members and further hosts, if there is one.
func (s *session) updateContext(view *client.Cluster, hosts []production.Host) error {
	chain, err := s.chain()
	if err != nil {
		return err
	}

	return s.asCaller(func() error {
		if _, err := s.a.KeyDir(s.options.Organization); err != nil {
			return nil // a user without a home directory has no context
		}

		c, err := s.findAccess(view, chain)
		if err != nil || !exists(c.KeyDir) {
			return err
		}

		urls := strings.Join(apiURLs(view.Members, hosts), ",")
		err = s.a.RefreshContext(c.NamedContext, func(saved *cli.NamedContext) { saved.APIURL = c.mergeURLs(saved.APIURL, urls) })
		if err != nil {
			return err
		}
		return c.recordURLs(urls)
	})
}

func (s *session) printContext(c *access) error {
	err := s.a.PrintResult(c, func(t *cli.Table) { t.Row("context", c.summary()) })
	if err != nil || s.a.Output == "json" {
		return err
	}

	host := production.HostAt(s.options.ClusterAdvertise).Name
	admin := strings.TrimPrefix(c.standard.AdminURL, "https://")
	_, port, _ := net.SplitHostPort(admin)
	copied := func(file string) string { return cli.ShellQuote(filepath.Join(c.Name, filepath.Base(file))) }

	flags := fmt.Sprintf("--api-url %s --key-file %s --admin-url https://127.0.0.1:%s --admin-key-file %s",
		cli.ShellQuote(c.standard.APIURL), copied(c.standard.KeyFile), port, copied(c.AdminKeyFile))
	if c.standard.CAFile != "" {
		flags += " --ca-file " + copied(c.standard.CAFile)
	}

	_, err = fmt.Fprintf(s.a.Out, `
To use it from a workstation, run there:
  scp -r %s .
  ssh -f -N -L %s %s
  agentos contexts put %s %s && agentos contexts use %[4]s
`, cli.ShellQuote(host+":"+c.KeyDir), cli.ShellQuote(port+":"+admin), host, c.Name, flags)
	return err
}

package deploy

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/cluster"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
	membership "github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

// prepared is what "up --mode prod" has reached, for programs.
type prepared struct {
	Directory     string   `json:"directory"`
	Created       []string `json:"created"`
	CAFingerprint string   `json:"ca_fingerprint,omitempty"` // once the cluster exists, if it has answered
	Keep          []string `json:"keep,omitempty"`
	Tenant        string   `json:"tenant_id,omitempty"`
	Context       string   `json:"context,omitempty"`     // once it is saved
	ConsoleURL    string   `json:"console_url,omitempty"` // on the first node's admin listener
	OwnerKeyFile  string   `json:"owner_key_file,omitempty"`

	access  cli.NamedContext
	exists  bool // whether the cluster has been created
	current bool // whether commands use that context
	local   bool // whether the only node runs from Directory
}

// upProduction prepares a cluster of several machines, and creates it when its nodes run.
func upProduction(a *cli.App, cmd *cobra.Command, f productionFlags) error {
	for _, flag := range []string{"nodes", "orgs", "base-port"} {
		if cmd.Flags().Changed(flag) {
			return cli.UsageError("--%s can't be used with --mode prod; list the nodes in the cluster file", flag)
		}
	}
	if a.Tenant != "" && (!id.Valid(a.Tenant) || a.Tenant+".key" == production.AdminKey) {
		return cli.UsageError("invalid --tenant %q: must be an id such as %s", a.Tenant, firstTenantID)
	}
	name, err := f.clusterFile()
	if err != nil {
		return err
	}
	dir := strings.TrimSuffix(name, filepath.Ext(name))
	if name == "" || dir == name {
		return cli.UsageError("%s --mode prod requires either --answers FILE, or --organization and --host", cmd.CommandPath())
	}
	answers, err := readAnswers(a, name)
	if err != nil {
		return err
	}
	made, err := production.Prepare(dir, answers)
	if err != nil {
		return cli.Fail(cli.ExitUsage, err, "")
	}
	if err := warnOfFiles(a, dir, answers, made); err != nil {
		return err
	}
	r := prepared{Directory: dir, Created: append([]string{}, made...), local: f.host != ""}
	if _, err := os.Stat(filepath.Join(dir, production.CAFingerprint)); err == nil {
		r.exists = true
		r.CAFingerprint = currentFingerprint(cmd.Context(), a, dir, answers)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if len(r.Created) == 0 { // otherwise no machine can have its settings yet
		if r.local {
			awaitNode(cmd.Context(), answers.Addresses()[0])
		}
		if r.CAFingerprint, err = createCluster(a, cmd, dir, answers); err != nil {
			return err
		}
		r.Created = []string{production.AdminKey, production.CAFingerprint}
		r.exists = true
	}
	if r.exists {
		if err := r.setUpAccess(cmd.Context(), a, answers); err != nil {
			return err
		}
	}
	return printPrepared(a, r, answers)
}

// currentFingerprint asks the cluster for the fingerprint of its CA, and updates the copy in dir, which a
// rotation has outdated. It returns "" if the cluster doesn't answer here.
func currentFingerprint(ctx context.Context, a *cli.App, dir string, answers production.Answers) string {
	at, err := contextOf(dir, answers, "")
	if err != nil {
		return ""
	}
	c, err := a.DialAdminOnce(at)
	if err != nil {
		return ""
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(ctx, fingerprintPatience)
	defer cancel()
	described, err := c.Cluster(ctx)
	if err != nil || described.CA == nil {
		return ""
	}

	name := filepath.Join(dir, production.CAFingerprint)
	if saved, _ := textfile.ReadKey(name); saved != described.CA.Fingerprint {
		if err := node.WriteFile(name, []byte(described.CA.Fingerprint+"\n"), 0o600); err != nil {
			a.Say("warning: %s has the fingerprint of a former CA: %v", name, err)
		}
	}
	return described.CA.Fingerprint
}

// fingerprintPatience is how long up waits for the cluster to name its CA.
const fingerprintPatience = 5 * time.Second

// warnOfFiles names the files in dir that don't fit the cluster file, or that clients will reject.
func warnOfFiles(a *cli.App, dir string, answers production.Answers, made []string) error {
	differing, err := production.Differing(dir, answers)
	if err != nil {
		return err
	}
	for _, file := range differing {
		a.Say("warning: %s differs from the cluster file; delete it to regenerate it", filepath.Join(dir, file))
	}

	warning, err := production.CertificateWarning(dir, answers)
	if err != nil {
		return err
	}
	if warning != "" {
		a.Say("warning: %s", warning)
	}

	// A new cluster gets its seal key together with its CA, and has no clients yet.
	if slices.Contains(made, production.APICA) && !slices.Contains(made, production.SealKey) {
		a.Say("warning: %s has a new CA: clients with an earlier copy reject it, and clients with this one reject "+
			"nodes that don't have it yet; follow %s", filepath.Join(dir, production.APICertificate), production.ReplaceCAGuide)
	}
	return nil
}

// setUpAccess creates the first tenant and saves a context, if the flags ask for that.
func (r *prepared) setUpAccess(ctx context.Context, a *cli.App, answers production.Answers) (err error) {
	if r.Tenant = a.Tenant; r.local {
		r.Tenant = cmp.Or(a.Tenant, firstTenantID)
	}
	if r.access, err = contextOf(r.Directory, answers, r.Tenant); err != nil || r.Tenant == "" {
		return err
	}

	ownerFile := filepath.Join(r.Directory, production.OwnerKey)
	if filepath.Base(r.access.KeyFile) == production.OwnerKey { // a tenant named "owner" keeps its key's file
		ownerFile = ""
	}
	if err := createFirstTenant(ctx, a, r.access, r.Tenant, ownerFile); err != nil {
		return err
	}
	if exists(ownerFile) {
		r.OwnerKeyFile = ownerFile
	}

	if r.current, err = a.AddContext(r.access); err != nil {
		a.Say("warning: failed to save the context: %v", err)
		return nil
	}
	r.Context = r.access.Name
	return nil
}

// readAnswers reads the file of answers. On a terminal it asks for what is missing there, and writes a new file.
func readAnswers(a *cli.App, name string) (production.Answers, error) {
	answers, err := production.Read(name)
	if err != nil {
		return answers, cli.Fail(cli.ExitUsage, err, "")
	}
	missing := answers.Missing()
	terminal, ok := a.In.(*os.File)
	if len(missing) == 0 {
		return answers, nil
	}
	_, statErr := os.Stat(name)
	if !ok || !isatty.IsTerminal(terminal.Fd()) || statErr == nil {
		lacks := fmt.Errorf("%s must set %s", name, strings.Join(missing, " and "))
		if errors.Is(statErr, fs.ErrNotExist) {
			lacks = fmt.Errorf("file %s not found", name)
		}
		return answers, cli.Fail(cli.ExitUsage, lacks,
			"example: {organization: acme, nodes: {stk_a: a.acme.internal, stk_b: b.acme.internal, stk_c: c.acme.internal}}")
	}
	lines := bufio.NewScanner(a.In)
	ask := func(question string) string {
		fmt.Fprint(a.Err, question+": ")
		lines.Scan()
		return strings.TrimSpace(lines.Text())
	}
	answers.Organization = ask("Name of the organisation, such as acme")
	answers.Nodes = map[string]string{}
	for i, host := range strings.Fields(ask("Host names of the machines, separated by spaces")) {
		answers.Nodes[fmt.Sprintf("stk_%d", i+1)] = host
	}
	if missing := answers.Missing(); len(missing) > 0 {
		return answers, cli.UsageError("no value entered for %s", strings.Join(missing, " and "))
	}
	return answers, answers.Write(name)
}

// createCluster lets the nodes create the cluster, stores its first key in dir, and returns the fingerprint of its CA.
func createCluster(a *cli.App, cmd *cobra.Command, dir string, answers production.Answers) (string, error) {
	text, err := textfile.ReadKey(filepath.Join(dir, production.JoinSecret))
	if err != nil {
		return "", err
	}
	secret, err := trust.ParseJoinSecret(text)
	if err != nil {
		return "", err
	}
	keyFile := filepath.Join(dir, production.AdminKey)
	if _, err := os.Stat(keyFile); err == nil {
		return "", cli.Fail(cli.ExitConflict, fmt.Errorf("refusing to create a new cluster: %s already contains the admin "+
			"key of an existing cluster", keyFile),
			"if you restored this cluster, start its nodes; to create a new cluster, move the key file elsewhere first")
	}
	key, err := cli.OpenNewOut(keyFile)
	if err != nil {
		return "", err
	}
	defer key.Discard()
	fingerprint, err := cli.OpenNewOut(filepath.Join(dir, production.CAFingerprint))
	if err != nil {
		return "", err
	}
	defer fingerprint.Discard()
	addr, made, err := cluster.Init(cmd.Context(), secret, answers.Addresses(), nil)
	if err != nil {
		return "", explainInit(err, dir)
	}
	if shown, err := key.PutSecret(made.AdminKey); err != nil {
		fmt.Fprintln(a.Out, shown)
		return "", err
	}
	if _, err := fingerprint.PutSecret(made.CAFingerprint); err != nil {
		return "", err
	}
	return made.CAFingerprint, cluster.ConfirmInit(cmd.Context(), a, secret, addr)
}

// explainInit adds the remedy to the error of creating the cluster in dir.
func explainInit(err error, dir string) error {
	if address := membership.OtherClusterAt(err); address != "" {
		host, port, _ := net.SplitHostPort(address)
		return cli.Fail(cli.ExitConflict, fmt.Errorf("another cluster is using port %s of %s", port, host),
			"stop that cluster (for the demo: agentos down), start your node again, and repeat this command; "+
				"or set up in an empty directory, with HOST:PORT as the node's address")
	}

	if fault.Is(err, fault.Conflict) {
		return cli.WithHint(err, "a cluster that was restored or created by 'agentos cluster init' needs no further "+
			"setup; if you lost its admin key, run agentos admin recover on a node's machine")
	}
	return cli.WithHint(err, "start all nodes with the settings in "+dir+" first; if a node has exited, for example "+
		"because its port is in use, see its log")
}

// printPrepared says what to do next or, when the cluster exists, what to keep elsewhere.
func printPrepared(a *cli.App, r prepared, answers production.Answers) error {
	apiCA := filepath.Join(r.Directory, production.APICA)
	stackID, adminURL := answers.AdminURL()
	if r.exists {
		r.ConsoleURL = adminURL + "/console/"
		r.Keep = []string{filepath.Join(r.Directory, production.SealKey), filepath.Join(r.Directory, production.AdminKey)}
		if r.CAFingerprint != "" {
			r.Keep = append(r.Keep, r.CAFingerprint)
		}
		if exists(apiCA) {
			r.Keep = append(r.Keep, apiCA)
		}
	}
	if a.Output == "json" {
		return a.PrintJSON(r)
	}
	t := a.NewTable()
	if !r.exists {
		t.Row("prepared", r.Directory)
		if r.local {
			t.Row("next", "start the node: agentos node run --config "+filepath.Join(r.Directory, singleStackID+".yaml"))
		} else {
			t.Row("next", "copy "+filepath.Join(r.Directory, "keys")+" and each node's settings to its machine, and start the nodes")
		}
		t.Row("then", "run this command again to create the cluster")
		return t.Flush()
	}
	t.Row("ready", "the cluster exists; store these items in a safe place:")
	t.Row("seal key", r.Keep[0]+" (required to restore backups)")
	if _, err := os.Stat(r.Keep[1]); errors.Is(err, fs.ErrNotExist) {
		t.Row("admin key", r.Keep[1]+" not found; if you lost the key, run agentos admin recover on a node's machine")
	} else {
		t.Row("admin key", r.Keep[1]+" (grants full access)")
	}
	if r.CAFingerprint == "" {
		t.Row("CA fingerprint", "unknown, because the admin API didn't answer here; see agentos cluster status -o yaml")
	} else {
		t.Row("CA fingerprint", r.CAFingerprint+" (identifies the organisation to peers)")
	}
	if exists(apiCA) {
		t.Row("API CA", apiCA+" (required to add host names; no node needs it)")
	}
	if r.OwnerKeyFile != "" {
		t.Row("owner key", r.OwnerKeyFile+" (grants full access; sign in to the console with it)")
	}
	if r.Tenant != "" {
		t.Row("tenant", r.Tenant+", with its administrator's key in "+a.ShortPath(r.access.KeyFile))
	}
	t.Row("console", r.ConsoleURL+" (on the machine of "+stackID+")")
	if err := t.Flush(); err != nil {
		return err
	}
	return printAccess(a, r, answers)
}

// printAccess says how commands reach the new cluster.
func printAccess(a *cli.App, r prepared, answers production.Answers) error {
	at, state, use := r.access, "current", ""
	if !r.current {
		state, use = "saved", "  agentos contexts use "+at.Name+"\n"
	}
	if r.Context != "" {
		_, err := fmt.Fprintf(a.Out, "\nThe context %s is %s. Next:\n%s  agentos status\n  agentos peerings create --out invitation\n",
			r.Context, state, use)
		return err
	}
	stackID, _ := answers.AdminURL()
	keys := "--admin-key-file " + cli.ShellQuote(at.AdminKeyFile)
	if at.KeyFile != "" {
		keys += " --key-file " + cli.ShellQuote(at.KeyFile)
	}
	_, err := fmt.Fprintf(a.Out, `
For admin calls, on the machine of %[1]s:
  export AGENTOS_API_URL=%[2]s
  export AGENTOS_KEY_FILE=%[3]s
  export AGENTOS_CA_FILE=%[4]s
Or store them as a context:
  agentos contexts put %[5]s --api-url %[6]s --ca-file %[4]s --admin-url %[2]s %[7]s
%[8]s`, stackID, at.AdminURL, cli.ShellQuote(at.AdminKeyFile), cli.ShellQuote(at.CAFile), at.Name, at.APIURL, keys, use)
	return err
}

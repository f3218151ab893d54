package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/install"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/retry"
)

// These are the names in a cluster that --host describes.
const (
	singleStackID = "stk_1"
	firstTenantID = install.FirstTenantID
)

// startPatience is how long up waits for a node on this machine, which may just have been started.
const startPatience = 15 * time.Second

// productionFlags are the flags of "up --mode prod".
type productionFlags struct{ file, organization, host string }

// clusterFile returns the name of the cluster file. With --host, it writes that of a single node whose
// keys and data are next to it, unless an earlier run has done so.
func (f productionFlags) clusterFile() (string, error) {
	switch {
	case f.organization == "" && f.host == "":
		return f.file, nil
	case f.organization == "" || f.host == "" || f.file != "":
		return "", cli.UsageError("specify either --answers, or --organization together with --host")
	}
	dir, err := filepath.Abs(f.organization)
	if err != nil {
		return "", err
	}
	name := f.organization + ".yaml"
	wanted := production.Answers{
		Organization: f.organization, Nodes: map[string]string{singleStackID: f.host},
		ConfigDir: dir, DataDir: filepath.Join(dir, "data"),
	}
	found, err := production.Read(name)
	switch {
	case err != nil:
	case found.Organization == "":
		err = wanted.Write(name)
	case found.Organization != wanted.Organization || !maps.Equal(found.Nodes, wanted.Nodes):
		return "", cli.Fail(cli.ExitConflict, fmt.Errorf("refusing to overwrite %s: the file describes a different cluster", name),
			"edit the file and pass it with --answers")
	}
	if err != nil {
		return "", cli.UsageError("%w", err)
	}
	return name, nil
}

// awaitNode waits a while for a listener. Whoever calls it next reports its absence.
func awaitNode(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	_ = retry.Poll(ctx, 100*time.Millisecond, func() bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return err == nil && conn.Close() == nil
	})
}

// contextOf returns the context of the cluster in dir, with the key of its first tenant if it has one.
func contextOf(dir string, answers production.Answers, tenantID string) (cli.NamedContext, error) {
	dir, err := filepath.Abs(dir)
	c := cli.NamedContext{
		Name: answers.Organization, APIURL: answers.APIURL(),
		CAFile: filepath.Join(dir, production.APICertificate), AdminKeyFile: filepath.Join(dir, production.AdminKey),
	}
	_, c.AdminURL = answers.AdminURL()
	if tenantID != "" {
		c.KeyFile = filepath.Join(dir, tenantID+".key")
	}
	return c, err
}

// createFirstTenant is install.CreateFirstTenant at the context's admin URL.
func createFirstTenant(ctx context.Context, a *cli.App, at cli.NamedContext, tenantID, ownerFile string) error {
	if exists(at.KeyFile) {
		return nil
	}

	c, err := a.DialAdmin(at)
	if err != nil {
		return err
	}
	defer c.Close()

	err = install.CreateFirstTenant(ctx, c, at, tenantID, ownerFile)
	if _, unreachable := errors.AsType[*url.Error](err); unreachable {
		return cli.WithHint(err, "the cluster exists; to create its first tenant, run this command again on the first node's machine")
	}
	return err
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// errAdminKey is returned if a deployment has no key of a platform administrator that its nodes accept.
var errAdminKey = errors.New("the key is missing or no longer accepted")

func (f *Fleet) noAdminKey(org planOrg) error {
	return fmt.Errorf("failed to use the platform administrator's key in %s: %w", f.keyFile(org, platformAdmin), errAdminKey)
}

// newAdminKey returns the command by which a running node gives the deployment another key of a platform administrator.
func (f *Fleet) newAdminKey(n planNode) string {
	return f.program() + " admin recover --data-dir " + Quote(f.dataDir(n.StackID))
}

// after returns what to do after err, which is otherwise unless the key of the platform administrator is to blame. n is a node that runs.
func (f *Fleet) after(err error, n planNode, otherwise string) string {
	if errors.Is(err, errAdminKey) {
		return f.newAdminKey(n) + " && " + f.command("up")
	}
	return otherwise
}

// accepted reports whether a node accepts the key in a file. It returns fs.ErrNotExist if there is no file.
func (f *Fleet) accepted(ctx context.Context, n planNode, keyFile string) (bool, error) {
	c, err := f.clientWith(n, keyFile)
	if err == nil {
		_, err = c.Runs(client.RunFilter{}).Page(ctx, "", 1) // any valid key may make this request
	}
	if fault.Is(err, fault.Unauthorized) {
		return false, nil
	}
	return err == nil, err
}

// TakeAdminKey gives a new key of a platform administrator to the deployment of the node whose data directory is dataDir, unless the one
// that the deployment has is still accepted. It returns the path of the deployment's key if it has changed, and "" otherwise.
func TakeAdminKey(ctx context.Context, dataDir, secret string) (file string, err error) {
	dir, err := filepath.EvalSymlinks(dataDir)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", err
	}
	f, err := Open(Options{StateDir: filepath.Dir(filepath.Dir(filepath.Dir(dir)))}) // the reverse of Fleet.dataDir
	if err != nil || !f.Exists() {
		return "", err
	}
	for _, org := range f.plan.Organizations {
		for _, n := range org.Nodes {
			if f.dataDir(n.StackID) != dir {
				continue
			}
			file = f.keyFile(org, platformAdmin)
			if good, err := f.accepted(ctx, n, file); good || err != nil && !errors.Is(err, os.ErrNotExist) {
				return "", err
			}
			if err := durable.MkdirAll(f.path(keysName), 0o700); err != nil {
				return "", err
			}
			return file, node.WriteFile(file, []byte(secret+"\n"), 0o600)
		}
	}
	return "", nil
}

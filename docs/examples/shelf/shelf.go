// Package shelf is an example of a kind of tool: it reads text files below one directory, the shelf, of the node's machine.
// docs/extension-examples.md quotes it.
package shelf

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/fault"
)

// maxText bounds how many bytes of a file are read. The node truncates the output at tool.MaxOutput in any case.
const maxText = 1 << 20

// Kind reads text files. The config of each tool of this kind names the folder of the shelf that the tool may read.
type Kind struct{ root *os.Root }

var _ tool.Kind = (*Kind)(nil)

// New returns a kind that reads only below dir. Neither ".." in a name nor a symbolic link leads out of it.
func New(dir string) (*Kind, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("shelf: %w", err)
	}
	return &Kind{root: root}, nil
}

// Close closes the directory.
func (k *Kind) Close() error { return k.root.Close() }

// folder returns the folder that a tool's config names.
func folder(t *agent.Tool) (string, error) {
	var config struct {
		Folder string `json:"folder"`
	}
	if err := json.Unmarshal(t.Config, &config); err != nil || !fs.ValidPath(config.Folder) {
		return "", fault.Invalid("tool.config.folder", "folder is a path below the shelf, such as handbooks/2026.")
	}
	return config.Folder, nil
}

// Check implements tool.Kind: a definition without a valid folder is refused when it is put.
func (k *Kind) Check(t *agent.Tool) error {
	_, err := folder(t)
	return err
}

// Repeatable implements tool.Kind. Reading has no side effect, so an interrupted call may be repeated.
func (k *Kind) Repeatable(*agent.Tool, json.RawMessage) bool { return true }

// Invoke implements tool.Kind. The node has already checked the input against the tool's schema, which requires a name.
func (k *Kind) Invoke(ctx context.Context, in *tool.Invocation) (json.RawMessage, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	dir, err := folder(in.Tool)
	if err != nil {
		return nil, err
	}
	var input struct {
		Name string `json:"name"`
	}
	if err := json.Unmarshal(in.Input, &input); err != nil || !fs.ValidPath(input.Name) {
		return nil, fault.Invalid("input.name", "name is a file of the shelf, such as travel.md.")
	}
	file, err := k.root.Open(dir + "/" + input.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "The shelf has no %s.", input.Name)
	} else if err != nil { // the model sees only the message; the cause goes to the log
		return nil, fault.New(fault.Unavailable, "The shelf can't be read.").With("service", "shelf").Because(err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxText))
	if err != nil {
		return nil, fault.New(fault.Unavailable, "The shelf can't be read.").With("service", "shelf").Because(err)
	}
	return json.Marshal(map[string]string{"text": string(text)})
}

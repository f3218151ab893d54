package models

import (
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/model/backend"
)

// backendFlags are the flags of "models put".
type backendFlags struct {
	given                             client.BackendPut
	exclusive                         bool
	file, keyFile, headerFile, caFile string
	// definition is the content of file.
	definition client.BackendPut
}

func (f *backendFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.given.Kind, "kind", "", "model provider or server software")
	flags.StringVar(&f.given.URL, "url", "", "the server's base URL, which usually ends in /v1")
	flags.StringVar(&f.keyFile, "key-file", "",
		"file that holds the key of the model server; it is sent to the node and encrypted there; - reads standard input")
	flags.StringVar(&f.given.KeyFile, "node-key-file", "",
		"instead of --key-file: absolute path of a file with the key, which every node reads")
	flags.StringVar(&f.given.Region, "region", "", "region of the model provider, if it has regions")
	flags.BoolVar(&f.exclusive, "exclusive", false,
		"only the backend's tenants can use it, as in a new one with --tenant; --exclusive=false shares it")
	flags.StringVar(&f.given.KeyCommand, "key-command", "",
		"instead of --key-file: name of a command in the nodes' --model-key-commands-file")
	flags.StringVar(&f.headerFile, "header-file", "",
		"file with headers for each request, one NAME: VALUE per line; their values are never shown")
	flags.StringVar(&f.caFile, "server-ca-file", "", "certificates of the private CA of the model server, PEM")
	cli.FileFlag(cmd, &f.file, "JSON or YAML file with fields of the backend, such as model_settings")
}

// read reads the files that the flags name.
func (f *backendFlags) read(a *cli.App, cmd *cobra.Command) (err error) {
	if f.file != "" {
		if err := a.ReadObject(cmd, f.file, "backend", &f.definition); err != nil {
			return err
		}
	}

	if f.keyFile != "" {
		key, err := modelKey(a, f.keyFile)
		if err != nil {
			return err
		}
		f.given.Key = &key
	}
	if f.given.Headers, err = cli.ReadHeaders(f.headerFile); err != nil || f.caFile == "" {
		return err
	}

	text, err := textfile.Read(f.caFile)
	if err != nil {
		return err
	}
	if block, _ := pem.Decode(text); block == nil || strings.Contains(string(text), "PRIVATE KEY") {
		return cli.UsageError("%s must contain PEM certificates and no private key", f.caFile)
	}
	f.given.CAPEM = new(string(text))
	return nil
}

// apply returns the put that changes stored, which may be nil. The node keeps the key, the headers and
// the CA while the server stays the same.
func (f *backendFlags) apply(cmd *cobra.Command, stored *client.ConnectedBackend) client.BackendPut {
	b := f.definition
	if stored != nil && f.file == "" {
		b = client.BackendPut{
			Kind: stored.Kind, URL: stored.URL, Region: stored.Region,
			IdleTimeoutMS: stored.IdleTimeoutMS, ModelSettings: stored.ModelSettings,
		}
		if stored.URL == strings.ReplaceAll(backend.DefaultURL(stored.Kind), "REGION", stored.Region) {
			b.URL = "" // a default follows the kind and the region
		}
	}

	edit.Set(cmd, "kind", &b.Kind, f.given.Kind)
	edit.Set(cmd, "url", &b.URL, f.given.URL)
	edit.Set(cmd, "region", &b.Region, f.given.Region)
	edit.Set(cmd, "exclusive", &b.Exclusive, &f.exclusive)
	edit.Set(cmd, "key-file", &b.Key, f.given.Key)
	edit.Set(cmd, "node-key-file", &b.KeyFile, f.given.KeyFile)
	edit.Set(cmd, "key-command", &b.KeyCommand, f.given.KeyCommand)
	edit.Set(cmd, "header-file", &b.Headers, f.given.Headers)
	edit.Set(cmd, "server-ca-file", &b.CAPEM, f.given.CAPEM)

	if stored == nil {
		return b
	}

	keyFlags := map[string]string{"sealed": "key-file", "file": "node-key-file", "command": "key-command"}
	hasKey := b.Key != nil || b.KeyFile != "" || b.KeyCommand != ""
	if edit.Emptied(cmd, keyFlags[stored.Key]) && !hasKey {
		b.Key = new("")
	}
	if edit.Emptied(cmd, "header-file") {
		b.Headers = map[string]string{}
	}
	if edit.Emptied(cmd, "server-ca-file") {
		b.CAPEM = new("")
	}
	return b
}

// modelKey reads the key of a model server from a file, or from standard input for "-".
func modelKey(a *cli.App, name string) (string, error) {
	if name == "-" {
		text, err := a.ReadText("-")
		return strings.TrimSpace(text), err
	}
	key, err := secret.ReadKey(name)
	if err != nil {
		if os.IsNotExist(err) {
			return "", fmt.Errorf("failed to read the model server's API key: %w", err)
		}
		return "", cli.UsageError("failed to read the model server's API key: %w", err)
	}
	return key, nil
}

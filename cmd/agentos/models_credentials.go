package main

import (
	"encoding/pem"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/textfile"
)

// credentialFlags are the flags of "models connect" for key commands, extra headers and a private CA.
type credentialFlags struct{ keyCommand, headerFile, caFile string }

func (c *credentialFlags) define(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.keyCommand, "key-command", "", "instead of --key-file: name of a command in the nodes' --model-key-commands-file")
	f.StringVar(&c.headerFile, "header-file", "", "file with headers for each request, one NAME: VALUE per line; their values are never shown")
	f.StringVar(&c.caFile, "server-ca-file", "", "certificates of the private CA of the model server, PEM")
}

// apply puts what the flags name into b.
func (c *credentialFlags) apply(b *client.BackendPut) (err error) {
	if c.keyCommand != "" {
		b.KeyCommand = c.keyCommand
	}
	if c.headerFile != "" {
		if b.Headers, err = readHeaders(c.headerFile); err != nil {
			return err
		}
	}
	if c.caFile != "" {
		text, err := textfile.Read(c.caFile)
		if err != nil {
			return err
		}
		if block, _ := pem.Decode(text); block == nil || strings.Contains(string(text), "PRIVATE KEY") {
			return usage("%s must hold certificates in PEM form, and no private key", c.caFile)
		}
		b.CAPEM = new(string(text))
	}
	return nil
}

// credentialRows shows where a backend's key comes from, and its headers and CA.
func credentialRows(t *table, b *client.ConnectedBackend) {
	switch b.Key {
	case "file":
		t.row("key", "in "+b.KeyFile+" on each node")
	case "command":
		t.row("key", "from the command "+b.KeyCommand+" of each node")
	default:
		t.row("key", b.Key)
	}
	if len(b.HeaderNames) > 0 {
		t.row("headers", b.HeaderNames)
	}
	if b.CAPEM != "" {
		t.row("ca", "private")
	}
}

package node

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/provider/transport"
)

// keyCommands reads the commands that print short-lived keys for model backends.
func (o *Options) keyCommands() (map[string]backend.KeyCommand, error) {
	if o.ModelKeyCommandsFile == "" {
		return nil, nil
	}
	text, err := textfile.Read(o.ModelKeyCommandsFile)
	if err != nil {
		return nil, refuse("model-key-commands-file", "%v", err)
	}
	commands, err := backend.ParseKeyCommands(text)
	if err != nil {
		return nil, refuse("model-key-commands-file", "%s: %v", o.ModelKeyCommandsFile, err)
	}
	return commands, nil
}

// commandKey returns the key that a setting's command prints. It is used until a server refuses it.
func (n *Node) commandKey(command secret.Source) transport.Key {
	key := transport.NewExpiringKey(func(ctx context.Context) (string, time.Time, error) {
		output, err := command.Bytes(ctx)
		if err != nil {
			return "", time.Time{}, err
		}
		text, err := textfile.Key(command.String(), output)
		return text, time.Time{}, err
	})
	n.down.close("key command", key.Close)
	return key.Key
}

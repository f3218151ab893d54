package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/model/provider/transport"
)

// defaultKeyLifetime is how long a key is used if its command prints no expiry.
const defaultKeyLifetime = 5 * time.Minute

// KeyCommand is a command that prints a short-lived key. Only a node's own configuration defines
// one; the API can only refer to it by name.
type KeyCommand struct {
	// Command is run by the shell.
	Command string `yaml:"command"`
	// URLs are where the key may be sent: a backend's URL has to be one of them, or below one.
	URLs []string `yaml:"urls"`
	// Lifetime is how long a key is used if the command prints no expiry; 0 means 5 minutes.
	Lifetime time.Duration `yaml:"lifetime"`
}

// ParseKeyCommands decodes a YAML file of key commands by name. Its errors never quote a command,
// which may contain a password.
func ParseKeyCommands(text []byte) (map[string]KeyCommand, error) {
	var commands map[string]KeyCommand
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&commands); err != nil && !errors.Is(err, io.EOF) {
		var line int
		if _, after, ok := strings.Cut(err.Error(), "line "); ok {
			_, _ = fmt.Sscanf(after, "%d", &line) // without a number, the first line is named
		}
		return nil, fmt.Errorf("line %d: expected YAML of the form NAME: {command: COMMAND, urls: [URL], lifetime: 5m}", max(line, 1))
	}
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		if !id.Valid(name) {
			return nil, errors.New("a key command name must contain only the characters [A-Za-z0-9._-]")
		}
		if err := commands[name].validate(); err != nil {
			return nil, fmt.Errorf("invalid key command %s: %w", name, err)
		}
	}
	return commands, nil
}

func (c KeyCommand) validate() error {
	switch {
	case strings.TrimSpace(c.Command) == "":
		return errors.New("the field \"command\" is required")
	case len(c.URLs) == 0:
		return errors.New("the field \"urls\" is required: list the model servers that may receive the API key")
	case c.Lifetime != 0 && c.Lifetime < time.Second:
		return errors.New("lifetime must be at least 1s")
	}
	for i, text := range c.URLs {
		if validURL(text) != nil || strings.ContainsAny(text, "?*") {
			return fmt.Errorf("urls[%d] must have the form http[s]://HOST[:PORT][/PATH], without wildcards", i)
		}
	}
	return nil
}

// allows reports whether the key may be sent to a base URL.
func (c KeyCommand) allows(base string) bool {
	u, err := url.Parse(base)
	// Servers differ in how they resolve dot segments and escapes, which could leave the allowed path.
	if err != nil || strings.Contains(u.Path, "..") || strings.ContainsAny(u.EscapedPath(), `%;`) {
		return false
	}
	return slices.ContainsFunc(c.URLs, func(text string) bool {
		allowed, err := url.Parse(text)
		return err == nil && sameServer(text, base) && strings.HasPrefix(u.Path+"/", strings.TrimRight(allowed.Path, "/")+"/")
	})
}

// fetch runs the command. It is a transport.Fetch.
func (c KeyCommand) fetch(ctx context.Context) (string, time.Time, error) {
	output, err := secret.Command(c.Command).Bytes(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	now := time.Now()
	key, expires, err := parseKeyOutput(output, now)
	switch {
	case !expires.IsZero():
	case c.Lifetime > 0:
		expires = now.Add(c.Lifetime)
	default:
		expires = now.Add(defaultKeyLifetime)
	}
	return key, expires, err
}

// commandKey returns the key of the command that a backend names, if this node allows that.
func (b *Backends) commandKey(r *Record) (transport.Key, error) {
	command, ok := b.o.KeyCommands[r.KeyCommand]
	switch {
	case !ok:
		return nil, fault.Invalid("backend.key_command",
			"The command named in key_command is not defined on this node; the operator must add it to "+
				"--model-key-commands-file on every node.")
	case !command.allows(r.URL):
		return nil, fault.Invalid("backend.url", "backend.url must match one of the URLs that key_command %q allows: %s.",
			r.KeyCommand, strings.Join(command.URLs, ", "))
	}
	return b.commandKeys[r.KeyCommand].Key, nil
}

// tryKeyCommand checks that a backend may use the command that it names, and that it prints a key.
func (b *Backends) tryKeyCommand(ctx context.Context, r *Record) error {
	if r.KeyCommand == "" {
		return nil
	}
	key, err := b.commandKey(r)
	if err != nil {
		return err
	}
	if _, err := key(ctx, nil); err != nil {
		return fault.Invalid("backend.key_command", "Cannot save the backend: key_command %q failed on this node (%s).",
			r.KeyCommand, err)
	}
	return nil
}

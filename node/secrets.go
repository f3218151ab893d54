package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// maxReads limits the reads of secrets that wait for the audit log. There are fewer settings than that.
const maxReads = 100

// secretReads are reads of secrets that the audit log doesn't have yet: the first ones happen before there is a store.
type secretReads struct {
	mu    sync.Mutex
	reads []registry.AuditedAction
	more  chan struct{}
}

func newSecretReads() *secretReads { return &secretReads{more: make(chan struct{}, 1)} }

func (s *secretReads) add(a registry.AuditedAction) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.reads) < maxReads {
		s.reads = append(s.reads, a)
	}
	retry.Signal(s.more)
}

func (s *secretReads) take() []registry.AuditedAction {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.reads = nil }()
	return slices.Clone(s.reads)
}

// secretOf returns where a setting's secret comes from, and notes that it is read. A file that everybody
// can read is refused in prod, and causes a warning in other modes.
func (n *Node) secretOf(setting, text string) (secret.Source, error) {
	source, err := secret.Parse(text)
	if err != nil {
		return source, &FieldError{setting, err.Error(), ""}
	}
	if why := source.Exposed(); why != nil {
		if n.o.Mode == Prod {
			return source, &FieldError{setting, why.Error(), ""}
		}
		n.log.Warn("secret file has insecure permissions", zap.String("setting", setting), zap.String("reason", why.Error()))
	}
	if n.secrets != nil {
		n.secrets.add(registry.AuditedAction{Action: "secret.read", Resource: "setting/" + setting, Details: map[string]any{"source": source.String()}})
	}
	return source, nil
}

// readSecret returns the text of a setting's secret.
func (n *Node) readSecret(setting, text string) ([]byte, error) {
	source, err := n.secretOf(setting, text)
	if err != nil {
		return nil, err
	}
	raw, err := source.Read()
	if err != nil {
		return nil, &FieldError{setting, err.Error(), ""}
	}
	return raw, nil
}

// auditSecrets writes the reads of secrets to the audit log of the platform, as soon as the cluster can, until ctx ends.
func (n *Node) auditSecrets(ctx context.Context) {
	for retry.Wait(ctx, n.secrets.more, time.Hour) {
		for _, a := range n.secrets.take() {
			a.By = tenancy.By{Principal: "node/" + n.dir.id.StackID, CorrelationID: id.New(id.Correlation)}
			command := id.New(id.Command) // the same for all attempts, so that a lost answer leaves no second record
			err := retry.Do(ctx, func() error {
				_, _, err := n.w.commands.members.AuditAction.Do(ctx, n.w.store, command, a)
				return err
			}, func(err error) error {
				if retry.Transient(err) { // without a quorum
					return nil
				}
				return err
			})
			if err != nil && ctx.Err() == nil {
				n.log.Warn("failed to write audit record for secret access", zap.String("resource", a.Resource), zap.Error(err))
			}
		}
	}
}

// reloadSealKey reads the seal key again, and gives it to the key ring. It warns if the node couldn't
// decrypt the cluster's secrets after a restart. It returns the key's fingerprint, or "".
func (n *Node) reloadSealKey() (fingerprint string) {
	ring := n.cluster.credentials.seal
	if ring == nil {
		return ""
	}

	key, err := n.sealKey()
	if err != nil || key == nil {
		n.log.Warn("failed to reload seal key; keeping the current key", zap.Error(err))
		return ""
	}

	ring.Add(*key)
	n.cluster.wakeMembership()
	n.eligibility.changed()

	ours, _ := n.sealsCluster(context.Background(), n.keyring(key))
	loaded, _ := n.sealsCluster(context.Background(), ring)
	switch {
	case !ours:
		n.log.Warn("failed to reload seal key: the configured key does not belong to this cluster")
	case !loaded:
		n.log.Warn("seal key file now holds the cluster's key; restart the node to load it")
	}
	return key.Fingerprint()
}

// keyCommands reads the commands that print short-lived keys for model backends.
func (o *Options) keyCommands() (map[string]backend.KeyCommand, error) {
	if o.ModelKeyCommandsFile == "" {
		return nil, nil
	}
	text, err := textfile.Read(o.ModelKeyCommandsFile)
	if err == nil {
		err = textfile.Check(text)
	}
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

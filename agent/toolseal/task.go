package toolseal

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// keyInterval is how often a waiting round asks whether the members have the seal key.
const keyInterval = 2 * time.Second

// Options configures the task. All but Logger are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Seal is used only after CheckKeys has succeeded.
	Seal credential.Seal
	// CheckKeys returns an error unless Seal is the cluster's key, and all members have it. A wrong key
	// would destroy the secrets.
	CheckKeys func(context.Context) error
	// URLRecords returns the prefixes of the records, other than tools, that have a urlkey.Stored.
	URLRecords func(tenantIDs []string) []string
	Logger     *zap.Logger
}

// Start registers the leader's task with the store, which must not have been started. It must be closed.
func Start(o Options) *leader.Task {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &sealer{o: o}
	s.task = leader.Start(leader.Options{
		Store: o.Store, Name: "tool_sealing", Pass: s.pass, Watch: []string{requestedKey}, Logger: o.Logger,
	})
	return s.task
}

type sealer struct {
	o    Options
	task *leader.Task
	// warned is the last round whose wait for the seal key was logged.
	warned uint64
}

// pass makes a round if one has been requested.
func (s *sealer) pass(ctx context.Context) (time.Duration, error) {
	round, err := s.requestedRound(ctx)
	if err != nil || round == 0 {
		return leader.Idle, err
	}

	if err := s.o.CheckKeys(ctx); err != nil {
		if s.warned != round {
			s.o.Logger.Warn("waiting to encrypt the secrets of stored tools", zap.Error(err))
		}
		s.warned = round
		return keyInterval, nil
	}

	if complete, err := s.sealAll(ctx); err != nil || !complete {
		return leader.Idle, err // a failed item wakes the task
	}
	if err := s.maskResults(ctx); err != nil {
		return 0, err
	}
	if _, _, err := s.o.Commands.finish.Do(ctx, s.o.Store, "", round); err != nil {
		return 0, err
	}

	s.o.Logger.Info("encrypted the secrets of stored tools")
	return leader.Idle, nil
}

// requestedRound returns the number of the round that is due, or 0.
func (s *sealer) requestedRound(ctx context.Context) (round uint64, err error) {
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		requested, err := readRound(r, requestedKey)
		if err != nil {
			return err
		}

		done, err := readRound(r, DoneKey)
		if done < requested {
			round = requested
		}
		return err
	})
	return round, err
}

// sealAll seals the URLs and the tools of all tenants, and reports whether none has failed.
func (s *sealer) sealAll(ctx context.Context) (complete bool, err error) {
	var tenantIDs []string
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		tenantIDs, err = tenancy.TenantIDs(r)
		return err
	})
	if err != nil {
		return false, err
	}

	if complete, err = s.sealURLs(ctx, tenantIDs); err != nil {
		return false, err
	}

	for _, tenantID := range tenantIDs {
		tools, err := s.unsealedTools(ctx, tenantID)
		if err != nil {
			return false, err
		}

		for _, t := range tools {
			if !s.task.Try(tenantID+"/"+t.ID, func() error { return s.seal(ctx, &t) }) {
				complete = false
			}
		}
	}
	return complete, nil
}

func (s *sealer) unsealedTools(ctx context.Context, tenantID string) (tools []agent.Tool, err error) {
	records := tenancy.Records[agent.Tool]{Table: s.o.Commands.tools, Log: s.o.Logger}

	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(records.Table.Key(tenantID, "")), func(key string, raw []byte) bool {
			if t, ok := records.Readable(strings.Clone(key), raw); ok && agent.NeedsSealing(&t) {
				tools = append(tools, t)
			}
			return true
		})
	})
	return tools, err
}

func (s *sealer) seal(ctx context.Context, t *agent.Tool) error {
	opened := agent.OpenTool(s.o.Seal, t)
	if err := agent.CheckOpen(opened); err != nil { // its key is lost, so only a put can repair the tool
		s.o.Logger.Warn("failed to encrypt the URL of a tool", zap.String("tenant_id", t.TenantID), zap.Error(err))
		return nil
	}

	sealed, err := agent.SealTool(s.o.Seal, opened, toolauth.Binding)
	if err != nil {
		return err
	}

	args := sealArgs{
		TenantID: t.TenantID, ToolID: t.ID, Expected: digest(t),
		Config: sealed.Config, SealedSecrets: sealed.SealedSecrets, OAuthBinding: sealed.OAuthBinding, Card: sealed.Card,
	}

	_, _, err = s.o.Commands.seal.Do(ctx, s.o.Store, "", args)
	return err
}

// maskResults removes the secrets from the results that the store has saved for retries.
func (s *sealer) maskResults(ctx context.Context) error {
	var commandIDs []string
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		commandIDs, err = storage.FindAnswers(r, func(result json.RawMessage) bool { return maskedResult(result) != nil })
		return err
	})
	if err != nil {
		return err
	}

	for _, commandID := range commandIDs {
		if _, _, err := s.o.Commands.maskResult.Do(ctx, s.o.Store, "", commandID); err != nil {
			return err
		}
	}
	return nil
}

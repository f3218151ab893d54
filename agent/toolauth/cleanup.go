package toolauth

import (
	"context"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	endedPrefix = "ended-tool-logins/"
	// cleanupBatch is how many logins one command deletes.
	cleanupBatch = 256
)

// endedSet names personal logins that have ended, and are still stored.
type endedSet struct {
	TenantID string `json:"tenant_id"`
	ToolID   string `json:"tool_id"`
	Epoch    string `json:"epoch"`
}

func endedKey(tenantID, epoch string) string { return endedPrefix + tenantID + "/" + epoch }

// StartCleanup starts the leader's task that deletes the personal logins of changed and deleted tools.
// It must be called before the store starts, and the task must be closed.
func StartCleanup(store storage.Store, commands *Commands, log *zap.Logger) *leader.Task {
	c := &cleanup{store: store, commands: commands}
	c.task = leader.Start(leader.Options{
		Store: store, Name: "tool_logins", Pass: c.pass, Watch: []string{endedPrefix}, Logger: log,
	})
	return c.task
}

type cleanup struct {
	store    storage.Store
	commands *Commands
	task     *leader.Task
}

// pass deletes one batch of each ended set.
func (c *cleanup) pass(ctx context.Context) (time.Duration, error) {
	var ended []string
	err := c.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		ended, err = firstKeys(r, endedPrefix)
		return err
	})

	wait := leader.Idle
	for _, key := range ended {
		deleted := c.task.Try(key, func() error {
			_, _, err := c.commands.personal.cleanUp.Do(ctx, c.store, "", key)
			return err
		})
		if deleted {
			wait = 0
		}
	}
	return wait, err
}

// evalCleanUp deletes one batch of the endedSet at key, and the set itself with its last batch.
func evalCleanUp(tx storage.Tx, key string) (none struct{}, err error) {
	set, err := jsonkv.Find[endedSet](tx, key)
	if err != nil || set == nil {
		return none, err
	}

	logins, err := firstKeys(tx, loginPrefix(set.TenantID, set.ToolID, set.Epoch))
	if err != nil {
		return none, err
	}

	for _, login := range logins {
		tx.Delete(login)
	}
	if len(logins) < cleanupBatch {
		tx.Delete(key)
	}
	return none, nil
}

// firstKeys returns up to cleanupBatch keys with a prefix.
func firstKeys(r storage.Reader, prefix string) (keys []string, err error) {
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		keys = append(keys, strings.Clone(key))
		return len(keys) < cleanupBatch
	})
	return keys, err
}

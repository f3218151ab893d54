package api

import (
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

func (c *call) listBackupTargets() error {
	return listAll(c, "backup_targets", c.s.o.Backups.List, func(t backup.Target) string { return t.Name })
}

func (c *call) getBackupTarget() error {
	name, read, err := c.readOne("name")
	if err != nil {
		return err
	}
	t, index, err := c.s.o.Backups.Get(c.ctx(), read, name)
	if err != nil {
		return err
	}
	c.edition(t.UpdatedAt)
	return c.result(index, nil, http.StatusOK, member{"backup_target", t})
}

func (c *call) putBackupTarget() error {
	name, err := c.ident("name")
	if err != nil {
		return err
	}
	sent, err := c.wrapped("backup_target")
	if err != nil {
		return err
	}

	var stored *backup.Target
	var isNew bool
	var index uint64
	err = c.amend(func() error {
		t, err := c.completeBackupTarget(name, sent)
		if err == nil {
			stored, isNew, index, err = c.s.o.Backups.Put(c.ctx(), c.actor(), t)
		}
		return err
	})
	if err != nil {
		return err
	}

	var wrong []string
	if stored = c.s.o.Backups.Tried(c.ctx(), stored, index); stored.LastFailure != nil {
		wrong = []string{"The first backup failed and will be retried: " + stored.LastFailure.Reason}
	}
	c.edition(stored.UpdatedAt)
	return c.result(index, nil, created(isNew), member{"backup_target", stored}, warnings(wrong))
}

// backupRetention is the part of a backup target that a put keeps.
type backupRetention struct {
	KeepLast tenancy.Field[*int] `json:"keep_last,omitzero"`
	KeepDays int                 `json:"keep_days"`
}

// completeBackupTarget decodes the target that was sent, with the stored retention if it omits that.
func (c *call) completeBackupTarget(name string, sent json.RawMessage) (t backup.Target, err error) {
	stored, _, err := c.s.o.Backups.Get(c.ctx(), latest(), name)
	switch {
	case fault.Is(err, fault.NotFound):
		c.basedOnNone()
	case err != nil:
		return t, err
	default:
		c.basedOn(stored.UpdatedAt)
		sent = withOmitted(sent, backupRetention{tenancy.Some(stored.KeepLast), stored.KeepDays})
	}

	if err := c.part("backup_target", sent, &t); err != nil {
		return t, err
	}
	if t.Name != "" && t.Name != name {
		return t, fault.Invalid("backup_target.name", "backup_target.name must match the name in the path.")
	}
	t.Name = name

	var named backupRetention
	err = strictjson.Decode(sent, &named)
	if named.KeepLast.Set && t.KeepLast == nil { // null sets no limit
		t.KeepLast = new(0)
	}
	return t, err
}

func (c *call) deleteBackupTarget() error { return c.deleteOne("name", c.s.o.Backups.Delete) }

// runBackupTarget asks for a backup now, and doesn't wait for it.
func (c *call) runBackupTarget() error {
	name, err := c.ident("name")
	if err != nil {
		return err
	}
	t, index, err := c.s.o.Backups.Run(c.ctx(), c.actor(), name)
	return c.result(index, err, http.StatusAccepted, member{"backup_target", t})
}

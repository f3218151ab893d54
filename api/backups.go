package api

import (
	"net/http"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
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
	var t backup.Target
	if err := c.object("backup_target", &t); err != nil {
		return err
	}
	if t.Name != "" && t.Name != name {
		return fault.Invalid("backup_target.name", "backup_target.name must match the name in the path.")
	}
	t.Name = name
	stored, isNew, index, err := c.s.o.Backups.Put(c.ctx(), c.actor(), t)
	if err != nil {
		return err
	}
	var wrong []string
	if stored = c.s.o.Backups.Tried(c.ctx(), stored, index); stored.LastFailure != nil {
		wrong = []string{"The first backup failed and will be retried: " + stored.LastFailure.Reason}
	}
	c.edition(stored.UpdatedAt)
	return c.result(index, nil, created(isNew), append([]member{{"backup_target", stored}}, warnings(wrong)...)...)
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

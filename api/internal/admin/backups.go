package admin

import (
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// ListBackupTargets responds with the cluster's backup targets.
func (h Handler) ListBackupTargets() error {
	return request.ListAll(h.Call, "backup_targets", h.services.Backups.List,
		func(t backup.Target) string { return t.Name })
}

// GetBackupTarget responds with one backup target.
func (h Handler) GetBackupTarget() error {
	name, read, err := h.ReadOne("name")
	if err != nil {
		return err
	}
	t, index, err := h.services.Backups.Get(h.Context(), read, name)
	if err != nil {
		return err
	}
	h.SetEdition(t.UpdatedAt)
	return h.Result(index, nil, http.StatusOK, reply.Of("backup_target", t))
}

// PutBackupTarget creates or updates a backup target, and warns if its first backup fails.
func (h Handler) PutBackupTarget() error {
	name, err := h.PathID("name")
	if err != nil {
		return err
	}
	sent, err := h.RawObject("backup_target")
	if err != nil {
		return err
	}

	var stored *backup.Target
	var isNew bool
	var index uint64
	err = h.Amend(func() error {
		t, err := h.completeBackupTarget(name, sent)
		if err == nil {
			stored, isNew, index, err = h.services.Backups.Put(h.Context(), h.Actor(), t)
		}
		return err
	})
	if err != nil {
		return err
	}

	var wrong []string
	if stored = h.services.Backups.Tried(h.Context(), stored, index); stored.LastFailure != nil {
		wrong = []string{"The first backup failed and will be retried: " + stored.LastFailure.Reason}
	}
	h.SetEdition(stored.UpdatedAt)
	return h.Result(index, nil, reply.Created(isNew), reply.Of("backup_target", stored), reply.Warnings(wrong))
}

// backupRetention is the part of a backup target that a put keeps.
type backupRetention struct {
	KeepLast tenancy.Field[*int] `json:"keep_last,omitzero"`
	KeepDays int                 `json:"keep_days"`
}

// completeBackupTarget decodes the target that was sent, with the stored retention if the target
// omits its retention.
func (h Handler) completeBackupTarget(name string, sent json.RawMessage) (t backup.Target, err error) {
	stored, _, err := h.services.Backups.Get(h.Context(), request.Latest(), name)
	switch {
	case fault.Is(err, fault.NotFound):
		h.BasedOnNone()
	case err != nil:
		return t, err
	default:
		h.BasedOn(stored.UpdatedAt)
		sent = request.WithOmitted(sent, backupRetention{tenancy.Some(stored.KeepLast), stored.KeepDays})
	}

	if err := h.DecodePart("backup_target", sent, &t); err != nil {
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

// DeleteBackupTarget deletes the backup target that the path names.
func (h Handler) DeleteBackupTarget() error { return h.DeleteOne("name", h.services.Backups.Delete) }

// RunBackupTarget asks for a backup now, and doesn't wait for the backup.
func (h Handler) RunBackupTarget() error {
	name, err := h.PathID("name")
	if err != nil {
		return err
	}
	t, index, err := h.services.Backups.Run(h.Context(), h.Actor(), name)
	return h.Result(index, err, http.StatusAccepted, reply.Of("backup_target", t))
}

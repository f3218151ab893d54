package service

import (
	"bytes"
	"context"
	"encoding/base64"
	"net/http"
	"slices"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// keptToolImages limits the stored images of a run, all of which the command that ends it has to
// delete. It covers the two results' worth that a model gets, in whatever order parallel calls end.
const keptToolImages = (agent.MaxParallelCalls + 2) * model.MaxToolImages

// attachments moves what is attached to r out of it, and stores the images.
func (s *Service) attachments(ctx context.Context, by tenancy.Actor, c *state.CallRecord, r *run.Resolve) (a payload.Attachments) {
	attached := r.Attached
	if r.Attached = (run.Attached{}); c.Needs != run.NeedsResult || !c.IsOpen() {
		return a
	}
	a.SessionLost = attached.SessionLost
	if r.Output != nil {
		var images [][]byte
		for _, encoded := range attached.Images {
			if image, err := base64.StdEncoding.DecodeString(encoded); err == nil && len(image) > 0 {
				images = append(images, image)
			}
		}
		a.Images = s.SaveToolImages(ctx, by, c.RunID, images)
	}
	return a
}

// SaveToolImages stores the first images of a tool's result as files that end with the run. Images
// that no model takes or that can't be stored are left out: the output describes them anyway, and
// the call has had its effect.
func (s *Service) SaveToolImages(ctx context.Context, by tenancy.Actor, runID string, images [][]byte) (saved []model.File) {
	if len(images) == 0 || s.files == nil {
		return nil
	}
	by.Idem = nil // the request's key doesn't stand for one file
	args := toolImagesArgs{TenantID: by.Auth.TenantID, RunID: runID}
	for _, data := range images {
		mediaType := http.DetectContentType(data)
		if !file.IsImage(mediaType) || len(saved) == model.MaxToolImages {
			continue
		}
		upload := file.Upload{Name: "tool-image", MediaType: mediaType, Size: int64(len(data)), Body: bytes.NewReader(data), OfRun: true}
		f, _, _, err := s.files.Create(ctx, by, upload)
		if err != nil {
			s.log.Info("failed to store image returned by tool",
				zap.String("tenant_id", args.TenantID), zap.String("run_id", runID), zap.Error(err))
			break
		}
		saved, args.FileIDs = append(saved, model.File{ID: f.ID, MediaType: f.MediaType, Bytes: f.Bytes}), append(args.FileIDs, f.ID)
	}
	if len(saved) == 0 {
		return nil
	}
	if _, _, err := s.commands.toolImages.Do(ctx, s.store, "", args); err != nil {
		return nil // the files expire like unused uploads
	}
	return saved
}

type toolImagesArgs struct {
	TenantID string   `json:"tenant_id"`
	RunID    string   `json:"run_id"`
	FileIDs  []string `json:"file_ids"`
}

// evalToolImages ties files to a run, whose end deletes them, and deletes its oldest images beyond
// keptToolImages.
func evalToolImages(tx storage.Tx, a toolImagesArgs) (none struct{}, err error) {
	st, err := state.ReadState(tx, state.KeysOf(a.TenantID, a.RunID))
	if err != nil {
		return none, err
	}
	if err := st.KeepFiles(tx, a.FileIDs); err != nil {
		return none, err
	}
	if st.Status.Final() {
		return none, file.Release(tx, a.TenantID, a.RunID)
	}
	st.Save(tx)
	t, err := st.ReadToolSessions(tx)
	if err != nil || slices.Contains(t.Images, a.FileIDs[0]) { // a retry
		return none, err
	}
	t.Images = append(t.Images, a.FileIDs...)
	excess := max(len(t.Images)-keptToolImages, 0)
	if err := file.ReleaseFiles(tx, a.TenantID, a.RunID, t.Images[:excess]); err != nil {
		return none, err
	}
	t.Images = t.Images[excess:]
	return none, jsonkv.Set(tx, st.ToolSessionsKey(), t)
}

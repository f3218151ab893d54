package run_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// One command ends a run and deletes its images, so their number must not grow with its steps.
func TestService_SaveToolImages_KeepsLatest(t *testing.T) {
	var files struct{ run.Files }
	w, ctx := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Files = &files }), t.Context()
	files.Files = file.New(file.Options{Store: w.store, Commands: w.files})
	l := w.mustLeaseOf(t, 1, text("browses"))
	var saved []model.File
	for range 20 {
		images := slices.Repeat([][]byte{[]byte("\x89PNG\r\n\x1a\n")}, model.MaxToolImages)
		saved = append(saved, w.runs.SaveToolImages(ctx, actor(tenantID), l.RunID, images)...)
	}
	if len(saved) != 80 {
		t.Fatalf("%d images were stored", len(saved))
	}
	wantDeleted := func(count int) {
		t.Helper()
		for i, f := range saved {
			if _, _, err := files.Get(ctx, storage.Read{}, tenantID, f.ID); (err != nil) != (i < count) {
				t.Errorf("image %d, with %d to be deleted: %v", i, count, err)
			}
		}
	}
	wantDeleted(8)
	end := []event.Draft{
		draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
		draft(event.RunCompleted, `{"status":"completed"}`),
	}
	if _, err := w.runs.Append(ctx, service.Append{Lease: l, After: 1, Events: end}); err != nil {
		t.Fatal(err)
	}
	wantDeleted(80)
}

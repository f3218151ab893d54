package webhook_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/storage"
)

// A paused webhook keeps its events up to the bound, says how many it has dropped, and sends each kept one
// exactly once after it is resumed.
func TestWebhook_HoldsEventsWhilePaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(n int) (int, error) {
			if n == 1 {
				return http.StatusGone, nil
			}
			return http.StatusNoContent, nil
		})
		w.tell("completed")
		synctest.Wait()

		kept := make(map[string]bool)
		for range webhook.MaxOpen {
			kept[w.tell("completed")] = true
		}

		time.Sleep(30 * 24 * time.Hour)
		full := time.Now()
		for range 3 {
			w.tell("failed")
			time.Sleep(time.Minute)
		}

		w.put(webhook.Webhook{})
		synctest.Wait()
		for _, r := range w.got[1:] {
			delete(kept, r.Header.Get(webhook.HeaderID))
		}
		if len(kept) > 0 || len(w.got) != 1+webhook.MaxOpen {
			t.Errorf("got %d requests, and %d events were never sent; want %d and none", len(w.got), len(kept), 1+webhook.MaxOpen)
		}

		listed, _, _, err := w.List(t.Context(), storage.Read{}, "tnt_a", "", 0)
		w.must(err)
		_, read := w.last()
		for _, hook := range append(listed, *read) {
			if hook.Status != webhook.Active || hook.DroppedEvents != 3 || !hook.DroppedSince.Equal(full) {
				t.Errorf("got %+v, want it active, with 3 events dropped since %v", hook, full)
			}
		}

		w.put(webhook.Webhook{})
		if _, hook := w.last(); hook.DroppedEvents != 0 {
			t.Errorf("after a further put: got %d dropped events, want 0", hook.DroppedEvents)
		}
	})
}

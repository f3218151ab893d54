package quirks_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/transport"
)

// TestPlainForgets checks that a refusal by chance costs the parameters only for a minute.
func TestPlainForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full []bool
		chat := new(quirks.Plain).Retry(
			func(_ context.Context, _ string, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
				if full = append(full, req.Temperature != nil); len(full) == 1 {
					return nil, fault.New(fault.InvalidRequest, "Refused.").Because(&transport.Refusal{Status: 400})
				}
				return &model.ChatResponse{}, nil
			})
		for range 3 {
			if _, err := chat(t.Context(), "m", &model.ChatRequest{Temperature: new(0.5)}, nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(40 * time.Second)
		}
		if want := []bool{true, false, false, true}; !slices.Equal(full, want) {
			t.Errorf("got the temperature in the requests %v, want %v", full, want)
		}
	})
}

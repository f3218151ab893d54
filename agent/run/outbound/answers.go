package outbound

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
)

// The store command that appends an executor's event restores its values. A relay needs them before that:
// for partial answers, to check an answer against its schema, and for the files that it stores.

// Answers restores values for the relay of one run. It must be used by one goroutine only.
type Answers struct {
	*policy.PeerAnswers
	run   *Forward
	asked *policy.Request
	// loadErr is set if one of the run's files was needed, and couldn't be read.
	loadErr error
}

// loadTime limits how long reading a run's text files may take.
const loadTime = time.Minute

// newAnswers returns the Answers of a run that was offered with placeholders.
func (s *Service) newAnswers(f *Forward) *Answers {
	a := &Answers{run: f}
	a.asked = policy.NewRequest(func() (texts []string) {
		ctx, cancel := context.WithTimeout(context.Background(), loadTime)
		defer cancel()

		texts, a.loadErr = s.loadTexts(ctx, f)
		return texts
	})

	a.PeerAnswers = policy.NewPeerAnswers(f.Values.Key, f.Values.Values()).To(a.asked, len(f.Request.OutputSchema) > 0)
	return a
}

// loadTexts returns the caller's texts in a run's input, with those of its earlier turns and its files.
func (s *Service) loadTexts(ctx context.Context, f *Forward) ([]string, error) {
	texts := placeholder.CallersTexts(&f.Input)
	for _, fileID := range f.Input.FileIDs() {
		text, err := s.files.Text(ctx, f.TenantID, fileID)
		hasNone := fault.Is(err, fault.NotFound) || fault.Is(err, fault.InvalidRequest)
		if err != nil && !hasNone {
			return texts, err
		}
		texts = append(texts, string(text.Data))
	}
	return texts, nil
}

// Err returns why values may be missing in the results so far. The run must then be loaded again.
func (a *Answers) Err() error {
	if a == nil {
		return nil
	}
	return a.loadErr
}

// Preview returns the payload of an event with its values, and placeholder.Hints.Requested for that event.
// A nil Answers changes nothing.
func (a *Answers) Preview(t event.Type, body json.RawMessage) (restored json.RawMessage, requested []string) {
	if a == nil {
		return body, nil
	}

	a.asked.TakeFound()
	restored = placeholder.Preview(a.PeerAnswers, a.run.Request.Input.Tools, t, body)
	return restored, a.asked.TakeFound()
}

// RestoreFile puts the values into the name and the text of an output file, unless the text would then be
// longer than room. A nil Answers changes nothing.
func (a *Answers) RestoreFile(r *file.Result, room int64) {
	if a == nil || !a.run.Values.Exact {
		return
	}

	answers := a.To(a.asked, false).Within(int(room))
	r.Name = answers.Text(r.Name)
	if !file.IsText(r.MediaType) || !policy.MayHavePlaceholder(r.Content) {
		return
	}

	if text := answers.Text(string(r.Content)); int64(max(len(text), answers.Size())) <= room {
		r.Content = []byte(text)
	}
}

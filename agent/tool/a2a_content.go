package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/model"
)

// A2AFiles stores the files that outside agents get and return.
type A2AFiles interface {
	model.Files
	SaveResult(context.Context, file.Result) (*file.Description, error)
}

const (
	// maxSentBytes limits the files of one message together.
	maxSentBytes = 8 << 20
	// maxTranscript limits what a message has of the earlier ones, in bytes.
	maxTranscript = 64 << 10
)

// CheckFiles returns fault.InvalidRequest unless the outside agent t takes all of the files. The error
// is meant for the run's creator, also in another organisation.
func (s *Set) CheckFiles(ctx context.Context, t *agent.Tool, files []model.File) error {
	kind, ok := s.kinds[t.Kind].(*A2A)
	if !ok || t.Card == nil || kind.Files == nil {
		return nil
	}
	refuse := func(format string, args ...any) error {
		text := fmt.Sprintf(format, args...)
		return fault.Invalid("input", "%s", text).With(a2a.ForCaller, text)
	}
	var size int64
	for _, f := range files {
		f, err := kind.Files.Describe(ctx, t.TenantID, f.ID)
		switch size += f.Bytes; {
		case err != nil:
			return err
		case len(t.Card.InputModes) == 0:
			return refuse("The remote A2A agent does not accept files; remove %q.", f.Name)
		case !t.Card.Takes(f.MediaType):
			return refuse("The file %q has type %s, but the remote A2A agent accepts only %s.",
				f.Name, f.MediaType, fault.Enumerate(t.Card.InputModes))
		case size > maxSentBytes:
			return refuse("The files exceed the limit of %d MiB per message to a remote A2A agent.", maxSentBytes>>20)
		}
	}
	return nil
}

// attach adds to a call's first message what the invocation has beside its input.
func (k *A2A) attach(ctx context.Context, m *a2a.Message, in *Invocation) error {
	if in.Exchange == nil || k.Files == nil {
		return nil
	}
	for _, f := range in.Exchange.Files {
		f, err := k.Files.Describe(ctx, in.Auth.TenantID, f.ID)
		if err == nil {
			f.Data, err = k.Files.Load(ctx, in.Auth.TenantID, f.ID)
		}
		if err != nil {
			return err
		}
		m.Files = append(m.Files, a2a.File{ID: f.ID, Name: f.Name, MediaType: f.MediaType, Content: f.Data})
	}
	return nil
}

// transcript returns the latest of a conversation's earlier messages as one text, or "".
func transcript(earlier []model.Message) string {
	var lines []string
	room := maxTranscript
	for _, m := range slices.Backward(earlier) {
		if m.Content == "" || m.Role != "user" && m.Role != "assistant" {
			continue
		}
		lines = append(lines, m.Role+": "+truncate.Text(m.Content, room))
		if room -= len(lines[len(lines)-1]); room <= 0 {
			break
		}
	}
	if len(lines) == 0 {
		return ""
	}
	slices.Reverse(lines)
	return "Before this message, the conversation was:\n\n" + strings.Join(lines, "\n\n")
}

// saveFiles stores the files that a result has inline, and adds their ids to it.
func (c *a2aCall) saveFiles(ctx context.Context, result *a2a.Content) error {
	if c.files == nil || c.state.RunID == "" { // the state of an old call lacks it
		return nil
	}
	saved := 0
	for i := range result.Files {
		f := &result.Files[i]
		if len(f.Content) == 0 {
			continue
		}
		if saved++; saved > file.MaxResults {
			return fault.New(fault.Unavailable, "The call to the remote A2A agent returned too many files (limit: %d). %s",
				file.MaxResults, CheckFirst).Unknown()
		}
		d, err := c.files.SaveResult(ctx, file.Result{
			TenantID: c.tenantID, RunID: c.state.RunID, Name: f.Name, MediaType: f.MediaType, Content: f.Content, ForPartner: c.state.ForPartner,
			Owner: c.state.Owner,
		})
		if fault.Is(err, fault.QuotaExceeded) {
			return fault.New(fault.Unavailable, "Failed to store a file returned by the remote A2A agent. %s %s",
				fault.Of(err).Message, CheckFirst).Unknown()
		} else if err != nil {
			return fmt.Errorf("%w: %w", errNotSaved, err)
		}
		f.ID, f.Name, f.MediaType, f.SHA256 = d.ID, d.Name, d.MediaType, d.SHA256
	}
	return nil
}

// linkFiles stores the files of a question or an explanation, and gives each its path as URL. Its error is
// transient. The words of the message name the files that can't be stored, and those of a partner's run,
// whose origin fetches only results.
func (c *a2aCall) linkFiles(ctx context.Context, said *a2a.Content) error {
	if c.state.ForPartner {
		return nil
	}

	err := c.saveFiles(ctx, said)
	for i, f := range said.Files {
		if f.ID != "" {
			said.Files[i].URL = file.ContentPath(f.ID)
		}
	}

	if errors.Is(err, errNotSaved) && retry.Transient(err) {
		return err
	}
	return nil
}

// cutQuestion limits a question to maxAgentQuestion, and says so if that leaves something out.
func cutQuestion(text string) string {
	const note = "\n[The question was cut off.]"
	if EncodedLen(text) <= maxAgentQuestion {
		return text
	}

	text, _ = CutText(text, maxAgentQuestion-EncodedLen(note))
	return text + note
}

// encodeResult returns a result as a call's output. One that would be cut has its stored files, and the
// beginning of the rest in words.
func encodeResult(result a2a.Content) (json.RawMessage, error) {
	const roomForFiles = 16 << 10
	raw, err := rawjson.Marshal(result)
	stored := takeStored(&result)

	limit := MaxOutput
	if len(stored) > 0 {
		limit -= roomForFiles
	}
	if err != nil || len(raw) <= limit {
		return raw, err
	}

	for i := range stored {
		stored[i].Text = ""
	}
	text, cut := CutText(result.Words(), MaxOutput-2*roomForFiles)
	return rawjson.Marshal(a2a.Content{Text: text, Files: stored, Truncated: cut || text != result.Text})
}

// takeStored removes the files that were stored from c, and returns them.
func takeStored(c *a2a.Content) []a2a.File {
	stored := slices.DeleteFunc(slices.Clone(c.Files), func(f a2a.File) bool { return f.ID == "" })
	c.Files = slices.DeleteFunc(c.Files, func(f a2a.File) bool { return f.ID != "" })
	return stored
}

// A2AResult is an outside agent's output, taken apart for the run that only calls that agent.
type A2AResult struct {
	// Text is the agent's words, and Data its only data part, or nil.
	Text string
	Data json.RawMessage
	// Words is all of the output but Files, as a person reads it.
	Words string
	// Artifacts is the output without what the final status adds.
	Artifacts json.RawMessage
	// Files describes the files that were stored, or is nil.
	Files json.RawMessage
	// More says that the output has further data parts, links, or the texts of files.
	More      bool
	Truncated bool
}

// A2AResultOf takes an outside agent's output apart.
func A2AResultOf(output json.RawMessage) (r A2AResult) {
	var c a2a.Content
	if json.Unmarshal(output, &c) != nil {
		return A2AResult{Words: string(output), Artifacts: output, More: true}
	}
	var files []file.Description
	for _, f := range c.Files {
		if r.More = r.More || f.Text != "" || f.ID == "" && (f.URL != "" || f.Bytes > 0); f.ID != "" {
			files = append(files, file.Description{ID: f.ID, Name: f.Name, MediaType: f.MediaType, Bytes: int64(f.Bytes), SHA256: f.SHA256})
		}
	}
	if r.Text, r.More = c.Text, cmp.Or(r.More, len(c.Data) > 1); len(c.Data) == 1 {
		r.Data = c.Data[0]
	}
	if r.Truncated = c.Truncated; files != nil {
		r.Files = rawjson.MustMarshal(files)
	}

	r.Artifacts = output
	if c.Status != nil {
		artifacts := c
		artifacts.Status = nil
		r.Artifacts = rawjson.MustMarshal(artifacts)
	}

	takeStored(&c)
	text := strings.TrimSpace(c.Text)
	isDocument := strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")
	if isDocument && json.Valid([]byte(text)) { // a closing remark would keep programs from reading it
		c.Status = nil
	}
	r.Words = c.Words()
	return r
}

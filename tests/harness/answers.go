package harness

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// AnswerAPI is an API at which a client gets an agent's answer as a stream.
type AnswerAPI string

// The APIs that stream answers.
const (
	ChatAPI      AnswerAPI = "chat"
	ResponsesAPI AnswerAPI = "responses"
	MessagesAPI  AnswerAPI = "messages"
	A2AAPI       AnswerAPI = "a2a"
)

// AnswerAPIs returns all APIs that stream answers.
func AnswerAPIs() []AnswerAPI { return []AnswerAPI{ChatAPI, ResponsesAPI, MessagesAPI, A2AAPI} }

// AskStreaming sends a text to an agent, and returns the stream of its answer.
func (c *Client) AskStreaming(api AnswerAPI, agentID, text string) (*Stream, error) {
	model := fmt.Sprintf(`"model":"agent/%s","stream":true`, agentID)
	messages := fmt.Sprintf(`"messages":[{"role":"user","content":%q}]`, text)

	var path, body string
	switch api {
	case ChatAPI:
		path = "/v1/chat/completions"
		body = fmt.Sprintf(`{%s,%s}`, model, messages)
	case ResponsesAPI:
		path = "/v1/responses"
		body = fmt.Sprintf(`{%s,"input":%q,"store":true}`, model, text)
	case MessagesAPI:
		path = "/v1/messages"
		body = fmt.Sprintf(`{%s,%s,"max_tokens":8000}`, model, messages)
	case A2AAPI:
		path = "/a2a/" + agentID
		body = fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"SendStreamingMessage","params":{"message":`+
			`{"messageId":%q,"role":"user","parts":[{"text":%q}]}}}`, rand.Text(), text)
	}

	s, err := c.TryStream("POST", path, body, "A2A-Version", "1.0")
	if err == nil && s.Status != 200 {
		s.Close()
		return nil, fmt.Errorf("POST %s: status %d: %s", path, s.Status, s.Body)
	}
	return s, err
}

// answerFrame has the members with text, of every AnswerAPI and of a run's events.
type answerFrame struct {
	Type     string
	Delta    json.RawMessage
	Choices  []struct{ Delta struct{ Content string } }
	Response struct{ ID string }
	Event    struct {
		Type    string
		Payload struct{ Text string }
	}
	Result struct {
		Task           struct{ ID string }
		ArtifactUpdate *struct {
			Artifact struct{ Parts []struct{ Text string } }
			Append   bool
		}
	}
}

// text returns the frame's text, and whether that replaces the text so far.
func (f *answerFrame) text() (text string, replaces bool) {
	switch update := f.Result.ArtifactUpdate; {
	case update != nil:
		return update.Artifact.Parts[0].Text, !update.Append
	case len(f.Choices) > 0:
		return f.Choices[0].Delta.Content, false
	case f.Event.Type == "agentos.model.delta":
		return f.Event.Payload.Text, false
	case f.Type == "response.output_text.delta":
		text, _ = Decode(f.Delta).(string)
	case f.Type == "content_block_delta":
		text, _ = At(Decode(f.Delta), "text").(string)
	}
	return text, false
}

// Shown is what a client shows of a stream.
type Shown struct {
	Text string
	// RunID and ResponseID are set once the stream has named them.
	RunID, ResponseID string
}

// ReadAnswer reads a stream of an AnswerAPI or of a run's events to its end, and closes it. It waits at most
// bound for each frame, and then calls progress, unless that is nil.
func (s *Stream) ReadAnswer(bound time.Duration, progress func(Shown)) (Shown, error) {
	defer s.Close()

	var text strings.Builder
	shown := Shown{RunID: s.Header.Get("X-AgentOS-Run-Id")}
	for {
		frame, err := s.Next(bound)
		if errors.Is(err, io.EOF) && s.End() == Whole {
			return shown, nil
		}
		if err != nil {
			return shown, err
		}

		var f answerFrame
		if err := json.Unmarshal([]byte(frame.Data), &f); err != nil && frame.Data != "[DONE]" {
			return shown, fmt.Errorf("decode %.200s: %w", frame.Data, err)
		}

		more, replaces := f.text()
		if replaces {
			text.Reset()
		}
		text.WriteString(more)

		shown.Text = text.String()
		shown.RunID = cmp.Or(shown.RunID, f.Result.Task.ID)
		shown.ResponseID = cmp.Or(shown.ResponseID, f.Response.ID)
		if progress != nil {
			progress(shown)
		}
	}
}

// TextDifference describes where got first differs from want, or returns "" if they are equal.
func TextDifference(got, want string) string {
	if got == want {
		return ""
	}

	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	return fmt.Sprintf("got %d bytes, want %d; from byte %d on, got %.60q, want %.60q",
		len(got), len(want), same, got[same:], want[same:])
}

package a2a

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// maxID limits the id of a task or a context, in bytes.
const maxID = 1024

// State is the state of a task, as version 0.3 spells it.
type State string

// The states that callers tell apart. In any other, the agent is at work.
const (
	Completed     State = "completed"
	Failed        State = "failed"
	Canceled      State = "canceled"
	Rejected      State = "rejected"
	InputRequired State = "input-required"
	AuthRequired  State = "auth-required"
)

// Final reports whether a task in this state has ended.
func (s State) Final() bool { return s == Completed || s == Failed || s == Canceled || s == Rejected }

// Task is what an agent reports of a task.
type Task struct {
	ID, ContextID string
	State         State
	// Status is the agent's message about the state, such as its question. StatusID is a digest of it,
	// and of ArtifactQuestion.
	Status   Content
	StatusID string
	// Recorded is the timestamp of the status in Unix nanoseconds, or 0.
	Recorded int64
	// Explained says that Status came with the state, and isn't an earlier message.
	Explained bool
	// ArtifactQuestion is the data of the last artifact in words, if the task requires input and
	// isn't Explained.
	ArtifactQuestion string
	// ArtifactID identifies ArtifactQuestion, whatever the history has. It is "" without one.
	ArtifactID string
	// Prompts are the questions in Status that take only a reply that names them.
	Prompts Prompts
	// Crashed says that the task has failed with an exception, or without an explanation.
	Crashed bool
	// Result has the artifacts and what came with the state or, if there are none, the agent's last message.
	Result Content
	// Withheld says that Options.HideWork has left nothing of what the agent has sent. That includes the
	// results of parallel calls, because nothing says which of them was meant for the caller.
	Withheld bool
}

// Content is the parts of messages or artifacts, by type.
type Content struct {
	Text  string            `json:"text"`
	Data  []json.RawMessage `json:"data,omitempty"`
	Files []File            `json:"files,omitempty"`
	// Status has what the final status adds to the artifacts, or is nil.
	Status *Content `json:"status,omitempty"`
	// Truncated says that parts were left out to make room.
	Truncated bool `json:"truncated,omitempty"`
}

// File describes a file part. It has a URL, which is not fetched, or else the size of its inline
// content, and that content if it is text.
type File struct {
	Name      string `json:"name,omitempty"`
	MediaType string `json:"media_type,omitempty"`
	URL       string `json:"url,omitempty"`
	Bytes     int    `json:"bytes,omitempty"`
	Text      string `json:"text,omitempty"`
	// Content is the inline content. ID and SHA256 are set once that has been stored as a file.
	Content []byte `json:"-"`
	ID      string `json:"file_id,omitempty"`
	SHA256  string `json:"sha256,omitempty"`
}

// maxFileText limits the File.Text of all files together, in bytes. More would cut off the rest of the output.
const maxFileText = 128 << 10

// onlyFiles reports whether c has no data, and no text but white space.
func (c *Content) onlyFiles() bool { return strings.TrimSpace(c.Text) == "" && len(c.Data) == 0 }

func (c *Content) empty() bool { return c.onlyFiles() && len(c.Files) == 0 }

func (o *Options) taskOf(card *Card, result sdk.SendMessageResult) *Task {
	spreadMarks(result)

	if m, ok := result.(*sdk.Message); ok {
		t := &Task{ContextID: m.ContextID, State: Completed}
		t.Result, t.Withheld = o.resultOf([]sdk.ContentParts{m.Parts}, Content{})
		return t
	}

	from := result.(*sdk.Task)
	state := strings.ToLower(strings.TrimPrefix(from.Status.State.String(), "TASK_STATE_"))
	t := &Task{ID: string(from.ID), ContextID: from.ContextID, State: State(strings.ReplaceAll(state, "_", "-"))}
	t.Explained = from.Status.Message != nil
	if at := from.Status.Timestamp; at != nil {
		t.Recorded = at.UnixNano()
	}

	said := lastMessage(from)
	if said != nil {
		t.Status = o.statusOf(t.State, said.Parts)
		t.StatusID = digest(said.ID, o.contentOf(said.Parts).Text)
	}

	if t.State == InputRequired {
		o.readQuestion(t, from)
	}

	if t.State == Failed {
		unexplained := !t.Explained || strings.TrimSpace(t.Status.Text) == ""
		t.Crashed = o.FailedIsCrash || unexplained || isException(card, from, t.Status.Text)
	}
	if t.Crashed && o.HideCrashes {
		t.Status = Content{}
		return t
	}

	var artifacts []sdk.ContentParts
	for _, a := range from.Artifacts {
		if a != nil {
			artifacts = append(artifacts, a.Parts)
		}
	}

	switch {
	case len(artifacts) > 0 && t.Explained:
		t.Result, t.Withheld = o.resultOf(artifacts, t.Status)
		if t.Result.empty() && !t.Withheld { // the artifacts have no content
			_, t.Withheld = o.resultOf([]sdk.ContentParts{said.Parts}, Content{})
		}
	case len(artifacts) > 0:
		t.Result, t.Withheld = o.resultOf(artifacts, Content{})
	case said != nil:
		t.Result, t.Withheld = o.resultOf([]sdk.ContentParts{said.Parts}, Content{})
	}
	return t
}

// lastMessage returns the message of a task's status, or else the end of its history if the agent
// has sent that, or nil.
func lastMessage(task *sdk.Task) *sdk.Message {
	if task.Status.Message != nil || len(task.History) == 0 {
		return task.Status.Message
	}

	last := task.History[len(task.History)-1]
	if last == nil || last.Role != sdk.MessageRoleAgent {
		return nil
	}
	return last
}

// statusOf returns the content of an agent's message about a state.
func (o *Options) statusOf(state State, parts sdk.ContentParts) Content {
	switch {
	case !o.HideWork:
		return o.contentOf(parts)
	case state == InputRequired: // the words beside the open call may be the question
		return o.contentOf(partsForCaller(parts))
	}
	return o.contentOf(withoutWork(parts, false))
}

// resultOf returns the content of artifacts, of which there must be at least one. closing is the
// message that came with the final state. withheld is for Task.Withheld.
func (o *Options) resultOf(artifacts []sdk.ContentParts, closing Content) (result Content, withheld bool) {
	shown := artifacts
	if o.HideWork {
		shown = artifactsWithoutWork(artifacts)
	}

	result = o.contentOf(shown...)
	result.addStatus(closing)

	if !o.HideWork || !result.empty() {
		return result, false
	}

	toolResults := finalToolResults(artifacts[len(artifacts)-1])
	if len(toolResults) > 1 {
		return Content{}, true
	}

	result = o.contentOf(toolResults)
	sent := o.contentOf(artifacts...)
	return result, result.empty() && !sent.empty()
}

// contentOf joins the texts of each list directly, since a streamed artifact has a part for each
// fragment, and the lists by a blank line. It masks the credentials that only joining or decoding reveals.
func (o *Options) contentOf(lists ...sdk.ContentParts) (c Content) {
	var texts []string
	room := maxFileText
	for _, parts := range lists {
		var text strings.Builder
		for _, p := range parts {
			if p == nil {
				continue
			}
			file := File{Name: p.Filename, MediaType: p.MediaType}
			switch content := p.Content.(type) {
			case sdk.Text:
				text.WriteString(string(content))
			case sdk.Data:
				if raw, err := json.Marshal(content.Value); err == nil {
					c.Data = append(c.Data, raw)
				}
			case sdk.URL:
				file.URL = string(content)
				c.Files = append(c.Files, file)
			case sdk.Raw:
				content = o.Credentials.Bytes(content)
				file.Bytes, file.Content = len(content), content
				if strings.HasPrefix(p.MediaType, "text/") && len(content) <= room && utf8.Valid(content) {
					file.Text, room = string(content), room-len(content)
				}
				c.Files = append(c.Files, file)
			}
		}
		if text.Len() > 0 {
			texts = append(texts, o.Credentials.Text(text.String()))
		}
	}
	c.Text = strings.Join(texts, "\n\n")
	return c
}

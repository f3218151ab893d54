package model

import (
	"regexp"
	"slices"
	"strings"
)

// A history has a note where a turn has no answer. A model imitates what stands in its own name, so
// it gets these notes in the user's messages. That happens last, because the indexes of a Cut refer
// to the history as it is.

// The notes that stand for an answer. Their texts must not change: they go to other organisations as
// plain messages, whose nodes recognise them, and the hashes of receipts cover them.
const (
	CanceledAnswer = "(I did not answer: the run was canceled.)"
	FailedAnswer   = failedAnswerPrefix + ")"
	RefusedAnswer  = "(I could not answer: the request was refused.)"
	RefusedResults = "(I could not answer: the request was refused. The tool calls above may have had their effect.)"
	AwaitedResults = "(I am waiting for the client's results.)"
	// RefusedNote replaces a message of any role that a model has refused.
	RefusedNote = "[Left out, because the model refused it or it was too long.]"
)

const failedAnswerPrefix = "(I could not answer: the run failed."

// afterResults stands between the results of tools and a message of the user, where strict chat
// templates require an answer.
const afterResults = "..."

// FailedBecause returns the note for a run that has failed for a reason that the model may read.
func FailedBecause(reason string) Message {
	return Message{Role: "assistant", Content: failedAnswerPrefix + " " + reason + ")", Note: true}
}

// neutralNote returns the wording for the user's message of a note that stands for a whole answer,
// or "" if m is no such note. Only fixed texts are recognised without Message.Note, so that neither
// a peer nor a model can put words into the user's message.
func neutralNote(m *Message) string {
	switch m.Content {
	case CanceledAnswer:
		return "[The reply to the message above was canceled.]"
	case FailedAnswer:
		return "[The request above was interrupted by an error.]"
	case RefusedAnswer:
		return "[The request above was refused.]"
	case RefusedResults:
		return "[The request above was refused. Its tool calls may have had their effect.]"
	case AwaitedResults:
		return "[The client has sent no results of the calls above.]"
	case RefusedNote:
		return "[An answer is left out here, because the model refused it or it was too long.]"
	case BlockedNote:
		return "[An answer is left out here, because policy refused it.]"
	}
	if !m.Note {
		return ""
	}

	if reason, failed := strings.CutPrefix(m.Content, failedAnswerPrefix); failed {
		return "[The request above was interrupted by an error:" + strings.TrimSuffix(reason, ")") + "]"
	}
	return m.Content
}

// These match stepsNote at the beginning of a text, and textNote at its end.
var (
	leadingStepsNote = regexp.MustCompile(`^\[\d+ earlier tool calls and their results are left out\.\]\n`)
	finalTextNote    = regexp.MustCompile(`\n?\[cut here: the text has \d+ bytes\]$`)
)

// textNoteAt returns the index at which a text ends with textNote, or -1.
func textNoteAt(text string) int {
	if !strings.HasSuffix(text, " bytes]") {
		return -1
	}

	tail := max(len(text)-2*len(textNote), 0)
	if match := finalTextNote.FindStringIndex(text[tail:]); match != nil {
		return tail + match[0]
	}
	return -1
}

// hasNote reports whether m is a message of the assistant with words of the node.
func hasNote(m Message) bool {
	if m.Role != "assistant" {
		return false
	}
	return neutralNote(&m) != "" || textNoteAt(m.Content) >= 0 || leadingStepsNote.MatchString(m.Content)
}

// NotesAsUser returns the messages of a run's call with the node's notes in the user's messages
// instead of the assistant's. Messages of the user that then follow each other are joined, because
// many models refuse two in a row. It doesn't modify messages.
func NotesAsUser(messages []Message) []Message {
	if !slices.ContainsFunc(messages, hasNote) {
		return messages
	}

	mover := noteMover{messages: make([]Message, 0, len(messages))}
	for _, m := range messages {
		switch m.Role {
		case "assistant":
			mover.addAnswer(m)
		case "user":
			mover.addQuestion(m)
		default:
			mover.messages = append(mover.messages, m)
		}
	}
	return mover.messages
}

// withNotesAsUser applies NotesAsUser to a request.
func withNotesAsUser(req *ChatRequest) *ChatRequest {
	if !slices.ContainsFunc(req.Messages, hasNote) {
		return req
	}

	copied := *req
	copied.Messages = NotesAsUser(req.Messages)
	return &copied
}

// noteMover builds the result of NotesAsUser.
type noteMover struct {
	messages []Message
	pending  []string // notes for the user's next message
	gap      bool     // the latest answer was removed
}

// endsWith reports whether the last message so far has this role.
func (n *noteMover) endsWith(role string) bool {
	return len(n.messages) > 0 && n.messages[len(n.messages)-1].Role == role
}

// addAnswer adds what remains of a message of the assistant without its notes.
func (n *noteMover) addAnswer(m Message) {
	if note := leadingStepsNote.FindString(m.Content); note != "" {
		m.Content = m.Content[len(note):]
		n.addToQuestion(strings.TrimSpace(note))
	}

	note := neutralNote(&m)
	if note != "" {
		m.Content = ""
	} else if at := textNoteAt(m.Content); at >= 0 {
		m.Content = m.Content[:at]
		note = "[The answer above is shortened.]"
	}

	hasCalls := len(m.ToolCalls) > 0 // then the arguments and results show what is missing
	if note != "" && !hasCalls {
		n.pending = append(n.pending, note)
	}

	n.gap = note != "" && m.Content == "" && !hasCalls
	if !n.gap {
		n.messages = append(n.messages, m)
	}
}

// addToQuestion appends a note to the last message if that is the user's, or else keeps it for the next.
func (n *noteMover) addToQuestion(note string) {
	if !n.endsWith("user") {
		n.pending = append(n.pending, note)
		return
	}
	n.messages[len(n.messages)-1].Content += textSeparator + note
}

// addQuestion adds a message of the user, with the pending notes at its beginning.
func (n *noteMover) addQuestion(m Message) {
	if len(n.pending) > 0 {
		m.Content = strings.Join(append(n.pending, m.Content), textSeparator)
	}

	switch {
	case n.gap && n.endsWith("user"):
		unanswered := &n.messages[len(n.messages)-1]
		unanswered.Content += textSeparator + m.Content
		unanswered.Files = slices.Concat(unanswered.Files, m.Files)
	case n.gap && n.endsWith("tool"):
		n.messages = append(n.messages, Message{Role: "assistant", Content: afterResults}, m)
	default:
		n.messages = append(n.messages, m)
	}

	n.pending = nil
	n.gap = false
}

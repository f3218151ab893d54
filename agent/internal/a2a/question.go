package a2a

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// This file finds the question of a task that requires input.

// readQuestion adds to t what the task asks beside the text of its last message.
func (o *Options) readQuestion(t *Task, from *sdk.Task) {
	if m := from.Status.Message; m != nil {
		t.Prompts = promptsOf(m.Parts, o.contentOf(partsForCaller(m.Parts)).Text)
		return
	}

	t.Status.Data = nil // in the history, that may be the result of one of the agent's tools
	if len(from.Artifacts) == 0 {
		return
	}

	last := from.Artifacts[len(from.Artifacts)-1]
	if last == nil {
		return
	}

	parts := last.Parts
	if o.HideWork {
		parts = withoutWork(parts, false)
	}
	if t.ArtifactQuestion = interruptText(o.contentOf(parts).Data); t.ArtifactQuestion != "" {
		t.ArtifactID = digest(string(last.ID), t.ArtifactQuestion)
		t.StatusID = digest(t.StatusID, string(last.ID), t.ArtifactQuestion)
	}
}

// OwnQuestion returns the question that came with the state, or "". It is never from the history.
func (t *Task) OwnQuestion() string {
	if !t.Explained {
		return t.ArtifactQuestion
	}

	text := cmp.Or(t.Prompts.Question(), t.Status.Text)
	if text == "" && len(t.Status.Data) > 0 {
		return string(t.Status.Data[0])
	}
	return text
}

// Question returns what a polled task asks, or "". Its artifacts may be drafts from long before the
// question, so the agent's last text comes first.
func (t *Task) Question() string {
	if t.Explained {
		return t.OwnQuestion()
	}
	return cmp.Or(t.Status.Text, t.ArtifactQuestion)
}

func digest(texts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(texts, "\n")))
	return hex.EncodeToString(sum[:16])
}

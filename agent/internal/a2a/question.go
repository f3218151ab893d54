package a2a

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// This file finds the question of a task that requires input.

// readQuestion adds to t what the task asks beside the text of its last message.
func (o *Options) readQuestion(t *Task, from *sdk.Task) {
	if m := from.Status.Message; m != nil {
		asked := o.contentOf(partsForCaller(m.Parts))
		t.Prompts = promptsOf(m.Parts, asked.Text)

		if t.Status.Text != "" || len(t.Prompts) > 0 { // otherwise the call of a tool is all that there is to show
			isPrompt := func(data json.RawMessage) bool { return len(strandsPrompts(data, "")) > 0 }
			t.Status.Data = slices.DeleteFunc(asked.Data, isPrompt)
		}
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

	asked := t.Status
	asked.Text = cmp.Or(t.Prompts.Question(), asked.Text)
	return asked.Words()
}

// Question returns what a polled task asks, or "". Its artifacts may be drafts from long before the
// question, so the agent's last text comes first.
func (t *Task) Question() string {
	if t.Explained {
		return t.OwnQuestion()
	}
	return cmp.Or(t.Status.Words(), t.ArtifactQuestion)
}

func digest(texts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(texts, "\n")))
	return hex.EncodeToString(sum[:16])
}

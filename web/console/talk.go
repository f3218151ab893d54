package console

import (
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// talkTurns is how many of a conversation's newest runs its page shows.
const talkTurns = 50

// talkView is the view of talk.html.
type talkView struct {
	ID       string
	Last     runLine // its newest run
	Turns    []talkTurn
	Once     string
	Here     string
	More     bool // there are earlier turns
	Unsolved bool // the newest run waits for a call
}

// talkTurn is a run as it happened. What a model gets of the run later may have notes instead.
type talkTurn struct {
	*client.Run
	// Calls are its calls of tools, for a reader who may see how the agent works.
	Calls []*item
}

// Files returns the ids of the files that came with the turn's message.
func (t talkTurn) Files() (ids []string) {
	if t.Input == nil || len(t.Input.Messages) == 0 {
		return nil
	}

	for _, part := range t.Input.Messages[len(t.Input.Messages)-1].Content {
		if part.FileID != "" {
			ids = append(ids, part.FileID)
		}
	}
	return ids
}

// showTalk shows what was said in a conversation, and a form that goes on with it.
func (q *request) showTalk() error {
	conversationID := q.r.PathValue("conversation_id")
	runs, more, err := ui.First(q.r.Context(), q.api.Runs(client.RunFilter{ConversationID: conversationID}), talkTurns)
	if err != nil {
		return err
	}
	if len(runs) == 0 {
		return errNoPage
	}

	v := talkView{ID: conversationID, Last: q.runLine(&runs[0]), Once: q.once("once"), More: more}
	v.Here = ui.Path("conversations", conversationID)
	v.Unsolved = v.Last.State == "waiting"
	for _, listed := range slices.Backward(runs) {
		if listed.ReplacedBy != "" {
			continue
		}

		turn, err := q.readTurn(listed.ID)
		if err != nil {
			return err
		}
		v.Turns = append(v.Turns, turn)
	}
	return q.show("talk.html", "Conversation", v)
}

func (q *request) readTurn(runID string) (talkTurn, error) {
	r, err := q.api.GetRun(q.r.Context(), runID)
	if err != nil || q.rights().Restricted() {
		return talkTurn{Run: r}, err
	}

	mayHaveCalls := !r.Final() || r.Summary.ToolCalls > 0
	if !mayHaveCalls {
		return talkTurn{Run: r}, nil
	}

	t := timeline{keep: window, began: r.CreatedAt}
	err = q.readJournal(q.r.Context(), &t, r, 0)
	calls := slices.DeleteFunc(t.newest(), func(i *item) bool { return i.Kind != "tool" || i.Withheld })
	return talkTurn{Run: r, Calls: calls}, err
}

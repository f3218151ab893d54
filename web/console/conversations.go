package console

import (
	"net/url"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// conversationsView is the view of conversations.html. The API knows conversations by their runs, so that a page of the list has those of
// the next runs.
type conversationsView struct {
	Conversations []*conversationLine
	First, Next   string // the addresses of other pages of the list
}

// conversationLine is a conversation as the list shows it, by its newest run.
type conversationLine struct {
	runLine
	Runs int // among those that were read
}

func (q *request) listConversations() error {
	cursor := q.query("cursor")
	var v conversationsView
	next, err := q.readConversations(&v, cursor)
	if err != nil {
		return err
	}

	if cursor != "" {
		v.First = Root + "conversations"
	}
	if next != "" {
		v.Next = Root + "conversations?" + url.Values{"cursor": {next}}.Encode()
	}
	return q.show("conversations.html", "Conversations", v)
}

// readConversations reads runs until it has a page of conversations, and returns the cursor to continue from.
func (q *request) readConversations(v *conversationsView, cursor string) (next string, err error) {
	const maxPages = 10
	known := make(map[string]*conversationLine)

	for range maxPages {
		page, err := q.api.Runs(client.RunFilter{}).Page(q.r.Context(), cursor, client.MaxLimit)
		if err != nil {
			return "", err
		}

		for i := range page.Items {
			r := &page.Items[i]
			if r.ConversationID == "" {
				continue
			}

			if known[r.ConversationID] == nil {
				known[r.ConversationID] = &conversationLine{runLine: q.runLine(r)}
				v.Conversations = append(v.Conversations, known[r.ConversationID])
			}
			known[r.ConversationID].Runs++
		}

		cursor = page.Next
		if cursor == "" || len(known) >= runsPage {
			break
		}
	}
	return cursor, nil
}

// talkView is the view of talk.html.
type talkView struct {
	ID       string
	Last     runLine // its newest run
	Context  *client.RunMessages
	Once     string
	Here     string
	More     bool // there are earlier turns
	Unsolved bool // the newest run waits for a call
}

// showTalk shows what was said in a conversation, and a form that goes on with it.
func (q *request) showTalk() error {
	ctx, conversationID := q.r.Context(), q.r.PathValue("conversation_id")
	turns := 1
	if q.rights().Restricted() {
		turns = memberTurns
	}
	runs, more, err := ui.First(ctx, q.api.Runs(client.RunFilter{ConversationID: conversationID}), turns)
	if err != nil {
		return err
	}
	if len(runs) == 0 {
		return errNoPage
	}
	v := talkView{ID: conversationID, Last: q.runLine(&runs[0]), Once: q.once("once")}
	v.Here = ui.Path("conversations", conversationID)
	v.Unsolved = v.Last.State == "waiting"
	if q.rights().Restricted() {
		v.More = more
		v.Context, err = q.api.Dialogue(ctx, runs)
	} else {
		v.Context, err = q.api.RunMessages(ctx, v.Last.ID)
	}
	if err != nil {
		return err
	}
	return q.show("talk.html", "Conversation", v)
}

// memberTurns is how many of a conversation's newest runs a member or a customer is shown.
const memberTurns = 50

package console

import (
	"net/url"

	"github.com/nexixai/agentos/api/client"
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

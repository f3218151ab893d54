package payload

// PurposeSummary marks a model call that summarises what is left out of the context.
const PurposeSummary = "summary"

// Position identifies a message of a conversation. Both indexes count from 0.
type Position struct {
	Run     int64 `json:"run"`
	Message int   `json:"message"`
}

// Context says what a model call left out of its history, or shortened. It is a model.Cut in
// positions, which stay valid when a later run loads another part of the conversation.
type Context struct {
	Turns       Position `json:"turns,omitzero"`
	Steps       Position `json:"steps,omitzero"`
	Results     Position `json:"results,omitzero"`
	Texts       Position `json:"texts,omitzero"`
	TextBytes   int      `json:"text_bytes,omitempty"`
	NewestBytes int      `json:"newest_bytes,omitempty"`
	Temporary   bool     `json:"temporary,omitempty"`
	Room        int64    `json:"room_tokens,omitempty"`
	// Suspects is the position before which files and unanswered messages are replaced by notes,
	// because a call with them was refused.
	Suspects Position `json:"suspects,omitzero"`
	// Summarized is the position up to which the latest summary covers the history. It is nil unless
	// the agent summarises, or a summary exists.
	Summarized *Position `json:"summarized,omitempty"`
}
